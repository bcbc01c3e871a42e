variable "kubeconfig" {
  description = "Path of the cluster's kubeconfig: `aws eks update-kubeconfig --name … --kubeconfig …`."
  type        = string

  validation {
    condition     = fileexists(pathexpand(var.kubeconfig))
    error_message = "The file does not exist: create it with `aws eks update-kubeconfig`."
  }
}

variable "cloud" {
  description = "Output `workloads` of ../cloud."
  type = object({
    region     = string
    database   = string
    buckets    = object({ blobs = string, journal = string, inbox = string })
    cidr       = string
    writer_key = string
    queue      = string
    roles      = object({ anchor = string, store = string, inbox = string, password = optional(string) })
    accounts   = object({ anchor = list(string), store = list(string) })
    namespaces = optional(object({ functions = optional(string, "polyshare"), jobs = optional(string, "polyshare-jobs") }), {})
    password   = optional(string)
    volumes    = optional(bool, false)

    visibility_seconds = optional(number, 120)
  })
}

variable "images" {
  description = "Images, by digest, in the repositories of ../cloud, as infra/images/publish.sh prints them."
  type        = object({ functions = string, ledger = string, page = optional(string), environments = optional(string), gateway = optional(string) })
}

variable "controllers" {
  description = "Set it to {} to install Knative and Argo Workflows: see the module controllers. null: the cluster has them."
  type        = object({ manifests = optional(string), images = optional(string), small = optional(bool) })
  default     = null
}

variable "address" {
  description = "One HTTPS address for functions and page: see the module gateway."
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

variable "issuer" {
  description = "URL of the OIDC issuer of user tokens."
  type        = string
}

variable "ledger" {
  description = "Comma-separated URLs of the ledger nodes, and their address range."
  type        = object({ rpc = string, cidr = string, port = optional(number, 8545) })
}

variable "trust_root" {
  description = "The ledger's trust root, as written by `polyshare ledger deploy`."
  type = object({
    chain_id    = number
    registry    = string
    definitions = map(string)
    validators  = optional(object({ block = number, addresses = list(string) }))
  })
}

variable "settings" {
  description = "Additional settings of the functions, such as `oidc_client`: see docs/reference/settings.md."
  type        = map(string)
  default     = {}
}

variable "jobs" {
  description = "Parameter values of the WorkflowTemplates, and the quota of all jobs."
  type        = object({ parameters = optional(map(string)), quota = optional(map(string)) })
  default     = {}
}

variable "scale" {
  description = "Minimum and maximum number of instances, by function."
  type        = map(object({ min = optional(number), max = optional(number) }))
  default     = {}
}

variable "callers" {
  description = "Namespaces of Knative Serving and its ingress; null: knative-serving and kourier-system."
  type        = set(string)
  default     = null
}

variable "external_secrets" {
  description = "Whether the External Secrets operator, which must be installed, copies the database's password after each change."
  type        = bool
  default     = false

  validation {
    condition     = !var.external_secrets || var.cloud.password != null
    error_message = "Apply ../cloud again, and write its output `workloads` to cloud.auto.tfvars.json."
  }
}

variable "wait_seconds" {
  description = "Seconds that an apply waits for database, store and ledger, and then for the functions (needs kubectl); 0: don't wait."
  type        = number
  default     = 1800
}
