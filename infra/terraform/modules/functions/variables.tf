variable "namespace" {
  description = "Existing namespace of the functions."
  type        = string
  nullable    = false

  validation {
    condition     = can(regex("^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$", var.namespace))
    error_message = "A namespace must have 1 to 63 lower-case letters, digits and hyphens."
  }
}

variable "images" {
  description = "Images, by digest: `ledger` for anchor and prove, `page` for the page, `functions` for all other functions. Without `page`, the page shows no tables."
  type = object({
    functions = string
    ledger    = string
    page      = optional(string)
  })
  nullable = false

  validation {
    condition     = alltrue([for image in compact(values(var.images)) : can(regex("@sha256:[0-9a-f]{64}$", image))])
    error_message = "Name each image by its digest (name@sha256:…), so that the planned image is the one that runs."
  }
}

variable "functions" {
  description = <<-EOT
    The functions, by name (FUNCTION_TARGET). `public`: reachable through the ingress, otherwise only from inside
    the cluster. `reaches`: allowed destinations, by their names in `destinations`. `secrets`: mounted Secrets, by
    their names in `secrets`. `jobs`: role in the namespace of the jobs; "runner" can start jobs, and "" gets no
    Kubernetes token.
  EOT
  type = map(object({
    image       = optional(string, "functions")
    public      = optional(bool, true)
    reaches     = set(string)
    secrets     = optional(set(string), ["events", "store", "database"])
    jobs        = optional(string, "")
    min_scale   = optional(number, 0)
    max_scale   = optional(number, 10)
    concurrency = optional(number, 32) # requests at once in one instance; it has 32 threads
    seconds     = optional(number, 120)
    cpu         = optional(string, "50m")
    memory      = optional(string, "512Mi")
  }))
  nullable = false

  default = {
    register_dataset = { reaches = ["broker", "database", "store", "issuer", "inbox"], seconds = 600 }
    register_model   = { reaches = ["broker", "database", "store", "issuer", "registry"], seconds = 600 }
    query_status     = { reaches = ["database", "issuer"], secrets = ["database"], concurrency = 1000 }
    fetch_asset      = { reaches = ["broker", "database", "store", "issuer", "ledger"], seconds = 600 }
    evaluate         = { reaches = ["broker", "database", "store", "issuer", "registry"] }
    govern           = { reaches = ["broker", "database", "store", "issuer"] }
    catalogue        = { reaches = ["database", "issuer"], secrets = ["database"] }
    hf               = { reaches = ["broker", "database", "store", "issuer"], seconds = 600 }
    page             = { reaches = ["broker", "database", "store", "issuer", "ledger", "registry"], seconds = 600, image = "page" }
    mlaas            = { reaches = ["broker", "database", "store", "issuer", "ledger", "registry"], seconds = 600 }
    prove            = { reaches = ["database", "issuer", "ledger"], secrets = ["database"], image = "ledger", concurrency = 1000 }
    webhooks         = { reaches = ["broker", "database", "issuer", "receivers"], secrets = ["events", "database"] }
    # Each job waits for these three and for anchor, so they keep an instance.
    translate    = { reaches = ["broker", "database", "store", "issuer", "registry"], min_scale = 1 }
    complete_job = { reaches = ["broker", "database", "store", "inbox"], public = false, min_scale = 1 }
    run_job = {
      reaches = ["broker", "database", "store", "kubernetes"], public = false, jobs = "runner", min_scale = 1, max_scale = 4
    }
    # A single instance, because the writer holds a lease. High concurrency, because all events go to this instance.
    anchor = {
      reaches = ["broker", "database", "ledger", "keys"], secrets = ["events", "database", "ledger"], image = "ledger"
      public  = false, min_scale = 1, max_scale = 1, concurrency = 500
    }
    # A single instance, which runs one sweep at a time. Meanwhile, it answers scrapes and passes on notifications.
    sweep = {
      reaches   = ["broker", "database", "store", "kubernetes", "inbox", "registry"], public = false, jobs = "runner"
      max_scale = 1, seconds = 600
    }
  }

  validation {
    condition     = alltrue([for name in keys(var.functions) : can(regex("^[a-z][a-z_]{0,40}$", name))])
    error_message = "A function name must have only lower-case letters and underscores."
  }
  validation {
    condition     = alltrue([for f in values(var.functions) : contains(["functions", "page", "ledger"], f.image)])
    error_message = "The image of a function must be \"functions\", \"page\" or \"ledger\"."
  }
  validation {
    condition = alltrue([
      for f in values(var.functions) : length(setsubtract(f.secrets, ["events", "store", "database", "ledger"])) == 0
    ])
    error_message = "The secrets of a function must be among \"events\", \"store\", \"database\" and \"ledger\"."
  }
  validation {
    condition     = alltrue([for f in values(var.functions) : contains(["", "runner"], f.jobs)])
    error_message = "The jobs role of a function must be \"runner\" or empty."
  }
  validation {
    condition     = alltrue([for name, f in var.functions : name == "anchor" || !contains(f.secrets, "ledger")])
    error_message = "Only anchor can have the secret ledger."
  }
  validation {
    condition = alltrue([
      for f in values(var.functions) :
      f.min_scale >= 0 && f.max_scale >= max(1, f.min_scale) && f.concurrency >= 1 && f.concurrency <= 1000 &&
      f.seconds >= 1 && f.seconds <= 600
    ])
    error_message = "For each function, min_scale must not exceed max_scale, concurrency must be 1 to 1000, and seconds 1 to 600."
  }
}

variable "scale" {
  description = "Minimum and maximum number of instances by function; overrides `functions`."
  type        = map(object({ min = optional(number), max = optional(number) }))
  default     = {}
  nullable    = false
}

variable "settings" {
  description = "Settings, named as in docs/reference/settings.md (each becomes the variable POLYSHARE_<NAME>). Secrets are not settings."
  type        = map(string)
  nullable    = false

  validation {
    condition     = alltrue([for name in keys(var.settings) : can(regex("^[a-z0-9_]+$", name))])
    error_message = "Name settings as in docs/reference/settings.md, in lower case."
  }
  validation {
    condition     = length([for name in keys(var.settings) : name if endswith(name, "_file")]) == 0
    error_message = "This module sets the paths of secret files: name their Secrets in `secrets` instead."
  }
  validation {
    condition     = !can(regex("://[^/@]*:[^/@]*@", lookup(var.settings, "database", "")))
    error_message = "Remove the password from the database URL: it is in the Secret `database`."
  }
}

variable "trust_root" {
  description = "The ledger's trust root, as printed by `polyshare ledger deploy`."
  type = object({
    chain_id    = number
    registry    = string
    definitions = map(string)
    validators  = optional(object({ block = number, addresses = list(string) }))
  })
  nullable = false

  validation {
    condition = alltrue([
      for address in concat([var.trust_root.registry], values(var.trust_root.definitions)) :
      can(regex("^0x[0-9a-fA-F]{40}$", address))
    ])
    error_message = "Addresses in the trust root must be 0x and 40 hexadecimal digits."
  }
}

variable "secrets" {
  description = <<-EOT
    Names of existing Secrets in the namespace. Their keys are: `events` token; `store` access_key and secret_key,
    or key with the setting `store_url` ("": the ServiceAccounts have a role for the store); `database` password;
    `ledger` writer_key.
  EOT
  type = object({
    events   = optional(string, "polyshare-events")
    store    = optional(string, "polyshare-store")
    database = optional(string, "polyshare-database")
    ledger   = optional(string, "polyshare-ledger-writer")
  })
  default  = {}
  nullable = false
}

variable "store" {
  description = "Additions for the functions that reach `store`: ServiceAccount annotations and pod labels for its workload identity, and more room in /tmp for a part of an upload."
  type = object({
    annotations = optional(map(string), {})
    labels      = optional(map(string), {})
    spool_mib   = optional(number, 0)
  })
  default  = {}
  nullable = false
}

variable "jwks" {
  description = "Public keys of the token issuer (JSON Web Key Set); null reads the issuer's discovery document."
  type        = string
  default     = null

  validation {
    condition     = var.jwks == null || can(jsondecode(var.jwks).keys)
    error_message = "jwks must be a JSON Web Key Set: {\"keys\": […]}."
  }
  validation {
    condition     = var.jwks == null || !can(regex("\"d\"\\s*:", var.jwks))
    error_message = "jwks contains a private key: remove the private part."
  }
}

variable "callers" {
  description = "Namespaces of Knative Serving (activator, autoscaler) and its ingress, which forward requests to the functions."
  type        = set(string)
  default     = ["knative-serving", "kourier-system"]
  nullable    = false
}

variable "destinations" {
  description = <<-EOT
    Destinations for `reaches`, by name: pods in a namespace, selected by labels, or address ranges. All functions
    can reach `dns`, and those that reach `store` can also reach `store_identity`. Functions can't reach other destinations.
  EOT
  type = map(object({
    namespace = optional(string)
    labels    = optional(map(string), {})
    cidr      = optional(string)
    cidrs     = optional(list(string), [])
    ports     = set(number)
  }))
  nullable = false

  validation {
    condition = alltrue([
      for name, d in var.destinations : (d.namespace == null) != (d.cidr == null && length(d.cidrs) == 0) || (name == "dns" && d.namespace == null)
    ])
    error_message = "Set either namespace or address ranges (cidr, cidrs) for each destination. Only dns can have neither: it is then at any address."
  }
  validation {
    condition     = alltrue([for d in values(var.destinations) : d.cidr == null || can(cidrhost(d.cidr, 0))])
    error_message = "Write the cidr of a destination like 10.0.0.0/16."
  }
}

variable "service_account_annotations" {
  description = "Annotations of the ServiceAccounts, by function; for example an IAM role."
  type        = map(map(string))
  default     = {}
  nullable    = false
}

variable "pods" {
  description = <<-EOT
    Additional pod configuration, by function: labels (for example for Azure's workload identity), environment
    variables for libraries, the name of a Secret with more environment variables, and a node selector and tolerations
    that replace those of `placement`.
  EOT
  type = map(object({
    labels        = optional(map(string), {})
    environment   = optional(map(string), {})
    secret        = optional(string)
    node_selector = optional(map(string))
    tolerations   = optional(list(map(string)))
  }))
  default  = {}
  nullable = false

  validation {
    condition     = length(setsubtract(keys(var.pods), keys(var.functions))) == 0
    error_message = "There is no function ${join(" or ", setsubtract(keys(var.pods), keys(var.functions)))}."
  }
  validation {
    condition = alltrue(flatten([
      for pod in values(var.pods) : [for name in keys(pod.environment) : can(regex("^[A-Z_][A-Z0-9_]*$", name)) && !startswith(name, "POLYSHARE_")]
    ]))
    error_message = "Environment variables must have upper-case letters, digits and underscores. Set POLYSHARE_ variables in `settings`."
  }
}

variable "image_pull_secret" {
  description = "Name of a Secret of the type dockerconfigjson. Functions that reach `registry` also resolve users' image tags with it."
  type        = string
  default     = null
}

variable "own_hosts" {
  description = "Whether public functions get host names at Knative's ingress; false if clients reach them only through a gateway."
  type        = bool
  default     = true
  nullable    = false
}

variable "placement" {
  description = "Fields that are added to the specification of each pod: nodeSelector and tolerations."
  type        = any
  default     = {}
  nullable    = false
}
