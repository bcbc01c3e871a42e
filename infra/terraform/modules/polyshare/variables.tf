variable "namespaces" {
  description = "Namespaces of the functions and of the jobs. They must differ, because functions that start jobs can write Secrets in the second."
  type = object({
    functions = optional(string, "polyshare")
    jobs      = optional(string, "polyshare-jobs")
  })
  default  = {}
  nullable = false

  validation {
    condition     = var.namespaces.functions != var.namespaces.jobs
    error_message = "Functions and jobs need different namespaces: functions that start jobs can write Secrets in theirs."
  }
}

variable "create_namespaces" {
  description = "Whether to create the namespaces; false if they exist, with the Secrets."
  type        = bool
  default     = true
  nullable    = false
}

variable "images" {
  description = "Images, by digest, as infra/images/publish.sh prints them. `environments` is the prefix of the images of jobs; the last four are required only for the servers deployed by this module."
  type = object({
    functions    = string
    ledger       = string
    page         = optional(string)
    environments = optional(string)
    postgres     = optional(string)
    seaweedfs    = optional(string)
    validator    = optional(string)
    gateway      = optional(string)
  })
  nullable = false
}

variable "address" {
  description = "One HTTPS address for functions, page and store: see the module gateway."
  type = object({
    host        = string
    certificate = optional(string)
    service     = optional(object({ type = optional(string, "LoadBalancer"), annotations = optional(map(string), {}) }), {})
    proxies     = optional(set(string), [])
    class       = optional(string)
  })
  default = null
}

variable "domain" {
  description = "Domain of Knative Serving, to give each function a host name: <function>.<namespace>.<domain>. Optional with `address`."
  type        = string
  default     = null

  validation {
    condition     = var.domain == null || can(regex("^[a-z0-9.-]+$", var.domain))
    error_message = "A domain must have only lower-case letters, digits, dots and hyphens, such as models.example.org."
  }
  validation {
    condition     = var.domain != null || var.address != null
    error_message = "Set address, for one host name, or domain, for one host name per function."
  }
}

variable "scheme" {
  description = "\"https\", or \"http\" if the ingress has no certificate."
  type        = string
  default     = "https"
  nullable    = false

  validation {
    condition     = contains(["http", "https"], var.scheme)
    error_message = "The scheme must be \"https\" or \"http\"."
  }
}

variable "issuer" {
  description = "OIDC issuer of user tokens. Set `jwks` (public keys, JSON) if functions can't reach the issuer, otherwise `cidr`."
  type = object({
    url  = string
    jwks = optional(string)
    cidr = optional(string, "0.0.0.0/0")
  })
  nullable = false

  validation {
    condition     = can(regex("^https?://", var.issuer.url))
    error_message = "The issuer must be an http(s) URL."
  }
}

variable "trust_root" {
  description = "The ledger's trust root, from `polyshare ledger deploy` or infra/terraform/make_secrets.py."
  type = object({
    chain_id    = number
    registry    = string
    definitions = map(string)
    validators  = optional(object({ block = number, addresses = list(string) }))
  })
  nullable = false
}

variable "ledger" {
  description = "An existing chain (`rpc`: comma-separated URLs; `at`: address range and port), or `own`: deploy validators."
  type = object({
    rpc = optional(string)
    at  = optional(object({ cidr = string, port = optional(number, 8545) }))
    own = optional(object({
      client  = optional(string, "goquorum")
      genesis = string
      nodes   = list(string)
      writers = set(string)
      storage = optional(object({ size = optional(string), class = optional(string) }), {})
    }))
  })
  nullable = false

  validation {
    condition     = (var.ledger.rpc == null) != (var.ledger.own == null)
    error_message = "Set either rpc, for an existing chain, or own, to deploy one."
  }
}

variable "database" {
  description = "An existing PostgreSQL database (`url` without the password; `at`: address range and port), or `storage` of a deployed server."
  type = object({
    url = optional(string)
    at  = optional(object({ cidr = string, port = optional(number, 5432) }))
    storage = optional(object({
      size = optional(string, "20Gi"), class = optional(string), shared_buffers = optional(string, "128MB"), connections = optional(number, 200)
    }), {})
  })
  default  = {}
  nullable = false
}

variable "store" {
  description = <<-EOT
    An existing store (`at`: address range and port), or SeaweedFS deployed by this module. For S3, set `endpoint`.
    `public_endpoint` is its URL for clients, unless `address` serves it. `by_role`: use roles of the ServiceAccounts
    instead of keys; the buckets must exist. For Azure or Google Cloud, set `url`, and either `identity` (a managed
    identity's client ID, or a Google service account's email) or `key_secret` (a Secret with the entry `key`).
    `pubsub_account` is the Google service account that sends the inbox's notifications.
  EOT
  type = object({
    url             = optional(string)
    identity        = optional(string)
    key_secret      = optional(string)
    pubsub_account  = optional(string)
    endpoint        = optional(string)
    by_role         = optional(bool, false)
    public_endpoint = optional(string, "")
    region          = optional(string, "us-east-1")
    buckets         = optional(object({ blobs = optional(string, "polyshare-blobs"), journal = optional(string, "polyshare-journal"), inbox = optional(string, "polyshare-inbox") }), {})
    at              = optional(object({ cidr = string, port = optional(number, 443) }))
    storage         = optional(object({ size = optional(string, "100Gi"), class = optional(string) }), {})
  })
  default  = {}
  nullable = false

  validation {
    condition     = var.store.url == null || (var.store.identity == null) != (var.store.key_secret == null)
    error_message = "With the store's url, set either identity, for a workload identity, or key_secret, for a Secret with a key."
  }
  validation {
    condition     = var.store.url != null || alltrue([for value in [var.store.identity, var.store.key_secret, var.store.pubsub_account] : value == null])
    error_message = "The store's identity, key_secret and pubsub_account are for Azure and Google Cloud: set its url too, or remove them."
  }
  validation {
    condition = var.store.url == null || alltrue(concat(
      [!var.store.by_role, var.store.public_endpoint == "", var.store.region == "us-east-1"],
      [for bucket, name in var.store.buckets : name == "polyshare-${bucket}"],
    ))
    error_message = "The store's by_role, public_endpoint, region and buckets are for S3: remove them, because url determines the buckets and their address."
  }
}

variable "network" {
  description = <<-EOT
    Addresses and namespaces for NetworkPolicies: namespaces of Knative Serving and its ingress (`callers`), the API
    server (`api_server`, from the module api-server, or a range in `api`, or both), whether the network plugin is
    Cilium, namespaces of the store's ingress, and address ranges of the KMS with the ledger's key, of the image
    registry, of the cloud with the inbox (setting `inbox_url`) and its credentials, and of the receivers of webhooks.
  EOT
  type = object({
    callers    = optional(set(string), ["knative-serving", "kourier-system"])
    api        = optional(object({ cidr = string, port = optional(number, 6443) }))
    api_server = optional(object({ cidrs = list(string), ports = set(number) }))
    cilium     = optional(bool, false)
    store_via  = optional(set(string), [])
    keys       = optional(object({ cidr = string, port = optional(number, 443) }))
    inbox      = optional(object({ cidr = string, ports = optional(set(number), [443]) }))
    registry   = optional(object({ cidr = string, port = optional(number, 443) }), { cidr = "0.0.0.0/0" })
    receivers  = optional(object({ cidr = optional(string, "0.0.0.0/0"), ports = optional(set(number), [80, 443]) }), {})
  })
  nullable = false

  validation {
    condition     = var.network.api != null || var.network.api_server != null
    error_message = "Set api_server to the output of the module api-server, or api to the server's address range."
  }
  validation {
    condition     = var.network.api == null || can(cidrhost(var.network.api.cidr, 0))
    error_message = "Write the API server's address range like 10.0.0.1/32."
  }
}

variable "jobs" {
  description = "Parameter values of the WorkflowTemplates, except `image` and `images`; the most jobs that run at a time (see the module workflows); and the quota of all jobs."
  type = object({
    parameters = optional(map(string), {})
    at_once    = optional(object({ trainings = optional(number), short_jobs = optional(number), ingests = optional(number), gpus = optional(number), by_gpu_type = optional(map(number)) }), {})
    quota      = optional(map(string), { "count/workflows.argoproj.io" = "5000", "pods" = "500", "persistentvolumeclaims" = "200" })
  })
  default  = {}
  nullable = false
}

variable "settings" {
  description = "Additional settings of the functions, named as in docs/reference/settings.md."
  type        = map(string)
  default     = {}
  nullable    = false

  validation {
    condition     = !contains(keys(var.settings), "store_url")
    error_message = "Set url in the variable store, instead of the setting store_url."
  }
  validation {
    condition     = var.store.url == null || !anytrue([for name in keys(var.settings) : can(regex("^(s3|bucket)_", name))])
    error_message = "The settings s3_… and bucket_… are for S3: remove them, because the store has a url."
  }
}

variable "scale" {
  description = "Minimum and maximum number of instances, by function."
  type        = map(object({ min = optional(number), max = optional(number) }))
  default     = {}
  nullable    = false
}

variable "sweep_schedule" {
  description = "Schedule of sweep, in cron format. With six fields, the first is seconds."
  type        = string
  default     = "*/30 * * * * *"
  nullable    = false
}

variable "service_account_annotations" {
  description = "Annotations of the ServiceAccounts, by function; for example an IAM role."
  type        = map(map(string))
  default     = {}
  nullable    = false
}

variable "nodes" {
  description = "The node selector and the tolerations of the functions, the database, the store, the validators and the gateway. Jobs have their own, in `jobs.parameters`."
  type        = object({ selector = optional(map(string), {}), tolerations = optional(list(map(string)), []) })
  default     = {}
  nullable    = false
}

variable "pods" {
  description = "Additional labels, environment variables, node selectors and tolerations of pods, by function: see the module functions."
  type = map(object({
    labels        = optional(map(string), {})
    environment   = optional(map(string), {})
    secret        = optional(string)
    node_selector = optional(map(string))
    tolerations   = optional(list(map(string)))
  }))
  default  = {}
  nullable = false
}

variable "chown_volumes" {
  description = "Whether init containers set the owners of volumes. Needed for volumes that ignore fsGroup, such as hostPath."
  type        = bool
  default     = false
  nullable    = false
}

variable "broker" {
  description = "Class of Knative's broker, MTChannelBasedBroker or Kafka, and its ConfigMap (null: kafka-broker-config for Kafka, otherwise the cluster's default). Neither can change later."
  type        = object({ class = optional(string, "MTChannelBasedBroker"), config = optional(object({ name = string, namespace = string })) })
  default     = {}
  nullable    = false

  validation {
    condition     = contains(["MTChannelBasedBroker", "Kafka"], var.broker.class)
    error_message = "The broker's class must be \"MTChannelBasedBroker\" or \"Kafka\"."
  }
}

variable "image_pull_secret" {
  description = "Name of a Secret of the type dockerconfigjson, in both namespaces. Every publisher can train with the images that it can read."
  type        = string
  default     = null
}

variable "kubeconfig" {
  description = "Path of the cluster's kubeconfig. With it, an apply grows volumes with kubectl, and the validators' default size is 150Gi instead of 50Gi."
  type        = string
  default     = null
}

variable "wait" {
  description = "With it, an apply uses kubectl to create the functions only when database, store and ledger are set up, to restart failed functions, and to wait until all are ready. Each wait ends after `seconds`."
  type        = object({ kubeconfig = string, seconds = number })
  default     = null
}
