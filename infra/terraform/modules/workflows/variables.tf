variable "namespace" {
  description = "Existing namespace of the jobs. Do not share it: functions that start jobs can write Secrets there."
  type        = string
  nullable    = false
}

variable "templates" {
  description = "Folder with the WorkflowTemplates and their policies; null uses infra/workflows of this repository."
  type        = string
  default     = null
}

variable "parameters" {
  description = "Parameter values of the WorkflowTemplates, by name. `image` is the image of the steps, by digest."
  type        = map(string)
  nullable    = false

  validation {
    condition     = can(regex("@sha256:[0-9a-f]{64}$", var.parameters["image"]))
    error_message = "Set the parameter image by its digest (name@sha256:…)."
  }
}

variable "at_once" {
  description = "The most jobs that run at a time: trainings, translations and evaluations, ingests, and trainings on each type of GPU. `by_gpu_type` replaces `gpus` for single types."
  type = object({
    trainings   = optional(number, 4)
    short_jobs  = optional(number, 2)
    ingests     = optional(number, 2)
    gpus        = optional(number, 2)
    by_gpu_type = optional(map(number), {})
  })
  default  = {}
  nullable = false

  validation {
    condition = alltrue([
      for limit in concat([var.at_once.trainings, var.at_once.short_jobs, var.at_once.ingests, var.at_once.gpus], values(var.at_once.by_gpu_type)) : limit >= 1 && floor(limit) == limit
    ])
    error_message = "Each limit must be a whole number, and at least 1."
  }

  validation {
    condition     = length(setsubtract(keys(var.at_once.by_gpu_type), var.gpu_types)) == 0
    error_message = "Each key of by_gpu_type must be a type in the setting gpu_types."
  }
}

variable "gpu_types" {
  description = "The names in the functions' setting gpu_types. Each type has a queue of its own."
  type        = set(string)
  default     = []
  nullable    = false
}

variable "functions" {
  description = "Namespace of the functions, and the ServiceAccounts for each role polyshare-<name> in infra/workflows, by name."
  type        = object({ namespace = string, rights = map(set(string)) })
  nullable    = false
}

variable "destinations" {
  description = "Destinations that the steps of a job can reach, by name: the store, the functions' ingress, the API server, DNS. Runs have no network."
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
}

variable "quota" {
  description = "ResourceQuota of all jobs, and default requests of containers, which only Argo's own lack."
  type = object({
    hard            = optional(map(string), { "count/workflows.argoproj.io" = "5000", "pods" = "500", "persistentvolumeclaims" = "200" })
    default_request = optional(map(string), { cpu = "10m", memory = "128Mi" })
    default_limit   = optional(map(string), { memory = "2Gi" })
  })
  default  = {}
  nullable = false
}

variable "chown_volume" {
  description = "Whether an init container sets the owner of a job's volume. Needed for volumes that ignore fsGroup, such as hostPath."
  type        = bool
  default     = false
  nullable    = false
}

variable "image_pull_secret" {
  description = "Name of a Secret of the type dockerconfigjson, for the steps. Runs have the namespace's default ServiceAccount."
  type        = string
  default     = null
}
