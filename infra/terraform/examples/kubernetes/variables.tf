variable "kubeconfig" {
  description = "Path of the cluster's kubeconfig; its current context is used."
  type        = string

  validation {
    condition     = fileexists(pathexpand(var.kubeconfig))
    error_message = "The file does not exist: set the kubeconfig of a cluster."
  }
}

variable "images" {
  description = "Images, by digest: see the module polyshare."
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
}

variable "controllers" {
  description = "Set it to {} to install Knative and Argo Workflows, or name the `parts` that the cluster lacks: see the module controllers. null: the cluster has them."
  type        = object({ manifests = optional(string), images = optional(string), small = optional(bool), parts = optional(set(string)) })
  default     = null
}

variable "controller_releases" {
  description = "Newer releases of Knative, Argo Workflows and Traefik, as infra/terraform/pin_release.py writes them."
  type        = any
  default     = {}
}

variable "address" {
  description = "One HTTPS address for functions, page and store: see the module gateway."
  type = object({
    host        = string
    certificate = optional(string)
    service     = optional(object({ type = optional(string, "LoadBalancer"), annotations = optional(map(string), {}) }), {})
    proxies     = optional(set(string), [])
  })
  default = null
}

variable "domain" {
  description = "Instead of `address`: the domain of Knative Serving (ConfigMap config-domain), for one host name per function."
  type        = string
  default     = null
}

variable "scheme" {
  description = "\"https\", or \"http\" if the ingress has no certificate."
  type        = string
  default     = "https"
}

variable "store_url" {
  description = "Instead of `address`: the URL of the store for clients, used in presigned URLs."
  type        = string
  default     = ""

  validation {
    condition     = var.store_url != "" || var.address != null || var.store != null
    error_message = "Set address, or the URL at which your own ingress serves the store."
  }
  validation {
    condition     = !can(regex("^(az|gs)://", var.store_url))
    error_message = "This variable is the clients' address of an S3 store. For Azure or Google Cloud, set url in the variable store."
  }
  validation {
    condition     = var.store_url == "" || try(var.store.url, null) == null
    error_message = "Remove store_url: clients reach a store in Azure or Google Cloud at the cloud's own address."
  }
}

variable "database" {
  description = "An existing PostgreSQL database: its URL without the password, and its address range. null: Terraform deploys a server."
  type        = object({ url = string, cidr = optional(string, "0.0.0.0/0") })
  default     = null
}

variable "database_server" {
  description = "Settings of the PostgreSQL server that Terraform deploys."
  type        = object({ shared_buffers = optional(string), connections = optional(number) })
  default     = {}
}

variable "store" {
  description = <<-EOT
    An existing store, and its address range. null: Terraform deploys SeaweedFS. For S3: its `endpoint`, whether the
    ServiceAccounts' roles replace its keys, its region and its buckets. For Azure or Google Cloud: the output of the
    module azure-store or google-store, or `url` with `identity` or `key_secret` (see the module polyshare).
  EOT
  type = object({
    url            = optional(string)
    identity       = optional(string)
    key_secret     = optional(string)
    pubsub_account = optional(string)
    endpoint       = optional(string)
    by_role        = optional(bool)
    region         = optional(string)
    buckets        = optional(object({ blobs = string, journal = string, inbox = string }))
    cidr           = optional(string, "0.0.0.0/0")
  })
  default = null

  validation {
    condition     = alltrue([for store in var.store[*] : (store.endpoint == null) != (store.url == null)])
    error_message = "Set either the store's endpoint, for S3, or its url, for Azure or Google Cloud."
  }
}

variable "network" {
  description = "Addresses and namespaces for NetworkPolicies: see the module polyshare. Without `api`, kubectl reads the API server's addresses from the cluster."
  type = object({
    callers   = optional(set(string), ["knative-serving", "kourier-system"])
    api       = optional(object({ cidr = string, port = optional(number, 6443) }))
    cilium    = optional(bool, false)
    store_via = optional(set(string), [])
    keys      = optional(object({ cidr = string, port = optional(number, 443) }))
    registry  = optional(object({ cidr = string, port = optional(number, 443) }), { cidr = "0.0.0.0/0" })
    inbox     = optional(object({ cidr = string, ports = optional(set(number), [443]) }))
    receivers = optional(object({ cidr = optional(string, "0.0.0.0/0"), ports = optional(set(number), [80, 443]) }), {})
  })
  default  = {}
  nullable = false
}

variable "trust_root" {
  description = "From make_secrets.py."
  type = object({
    chain_id    = number
    registry    = string
    definitions = map(string)
    validators  = optional(object({ block = number, addresses = list(string) }))
  })
}

variable "ledger" {
  description = "`own` from make_secrets.py, or an existing chain (`rpc`: comma-separated URLs; `at`: address range and port)."
  type = object({
    rpc = optional(string)
    at  = optional(object({ cidr = string, port = optional(number) }))
    own = optional(object({ client = optional(string, "goquorum"), genesis = string, nodes = list(string), writers = set(string) }))
  })
}

variable "issuer" {
  description = "From make_secrets.py, or your OIDC issuer's URL with jwks = null."
  type        = object({ url = string, jwks = optional(string) })
}

variable "storage" {
  description = "Volume sizes and storage class (null: the cluster's default)."
  type = object({
    class    = optional(string)
    database = optional(string, "5Gi")
    store    = optional(string, "20Gi")
    ledger   = optional(string, "150Gi")
  })
  default = {}
}

variable "chown_volumes" {
  description = "Whether init containers set the owners of volumes. Needed for storage classes that ignore fsGroup, such as hostPath."
  type        = bool
  default     = false
}

variable "jobs" {
  description = "Parameter values of the WorkflowTemplates, except `image` and `images`; the most jobs that run at a time; and the quota of all jobs: see the module workflows."
  type = object({
    parameters = optional(map(string), {})
    at_once    = optional(object({ trainings = optional(number), short_jobs = optional(number), ingests = optional(number), gpus = optional(number), by_gpu_type = optional(map(number)) }), {})
    quota      = optional(map(string))
  })
  default = {}
}

variable "settings" {
  description = "Additional settings of the functions, named as in docs/reference/settings.md."
  type        = map(string)
  default     = {}
}

variable "namespaces" {
  description = "Namespaces of the functions and of the jobs. Pass the first to make_secrets.py too, as --namespace."
  type        = object({ functions = optional(string), jobs = optional(string) })
  default     = {}
}

variable "create_namespaces" {
  description = "Whether Terraform manages the namespaces, and deletes them on destroy."
  type        = bool
  default     = true
}

variable "scale" {
  description = "Minimum and maximum number of instances, by function."
  type        = map(object({ min = optional(number), max = optional(number) }))
  default     = {}
}

variable "sweep_schedule" {
  description = "Schedule of sweep, in cron format. null: every 30 seconds."
  type        = string
  default     = null
}

variable "service_account_annotations" {
  description = "Annotations of the ServiceAccounts, by function; for example a cloud identity."
  type        = map(map(string))
  default     = {}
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
  default = {}
}

variable "wait_seconds" {
  description = "Seconds that an apply waits for database, store and ledger, and then for the functions (needs kubectl); 0: don't wait."
  type        = number
  default     = 1800
}

variable "broker" {
  description = "Class of Knative's broker, MTChannelBasedBroker or Kafka, and its ConfigMap (null: kafka-broker-config for Kafka, otherwise the cluster's default). Neither can change later."
  type        = object({ class = optional(string, "MTChannelBasedBroker"), config = optional(object({ name = string, namespace = string })) })
  default     = {}
  nullable    = false
}

variable "image_pull_secret" {
  description = "Name of a Secret of the type dockerconfigjson, in both namespaces. Every publisher can train with the images that it can read."
  type        = string
  default     = null
}
