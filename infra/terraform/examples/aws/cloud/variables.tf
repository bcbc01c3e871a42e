variable "name" {
  description = "Prefix of all names. It must be globally unique, because bucket names contain it."
  type        = string

  validation {
    condition     = can(regex("^[a-z][a-z0-9-]{2,30}$", var.name))
    error_message = "The name must have 3 to 31 lower-case letters, digits and hyphens, and start with a letter."
  }
  validation {
    condition     = !can(regex("--|-$|^(sg|sthree|amzn-s3-demo)(-|$)|^default$", var.name))
    error_message = "AWS refuses names with two hyphens in a row or one at the end, \"default\", and the prefixes sg, sthree and amzn-s3-demo."
  }
}

variable "region" {
  description = "AWS region."
  type        = string

  validation {
    condition     = can(regex("^[a-z]{2}(-[a-z]+)+-[0-9]$", var.region))
    error_message = "Write the region like eu-central-1."
  }
}

variable "endpoint" {
  description = "URL of an AWS emulator, for tests; empty: AWS."
  type        = string
  default     = ""
}

variable "cidr" {
  description = "Address range of the network: a /16, divided into subnets in two zones."
  type        = string
  default     = "10.40.0.0/16"

  validation {
    condition     = can(cidrsubnet(var.cidr, 4, 3))
    error_message = "Write the network's address range like 10.40.0.0/16."
  }
}

variable "namespaces" {
  description = "Kubernetes namespaces of the functions and of the jobs, as in ../workloads."
  type        = object({ functions = optional(string, "polyshare"), jobs = optional(string, "polyshare-jobs") })
  default     = {}
}

variable "cluster" {
  description = "Kubernetes version (null: a new cluster gets the default of EKS, and an existing one keeps its version), nodes, and address ranges that can reach the API server over the internet. `disk`: GiB of each node (null: 20). `autoscaler`: let ../workloads install the Cluster Autoscaler, without which `max` has no effect (null: if there are `gpus`). `volumes`: install the EBS driver. `network_policies`: let the VPC CNI enforce them; turn it off only if you install Calico or Cilium."
  type = object({
    version          = optional(string)
    instances        = optional(list(string), ["m7i.xlarge"])
    min              = optional(number, 3)
    max              = optional(number, 12)
    disk             = optional(number)
    autoscaler       = optional(bool)
    public_cidrs     = optional(list(string), [])
    volumes          = optional(bool, true)
    network_policies = optional(bool, true)
  })
  default = {}

  validation {
    condition     = !contains(var.cluster.public_cidrs, "0.0.0.0/0")
    error_message = "Don't open the API server to the whole internet: set the operators' address ranges."
  }
}

variable "gpus" {
  description = "GPU nodes, by the name for `--gpu-type`; the alphabetically first is the default. `instance`: an x86 instance type with NVIDIA GPUs. `max`: the most nodes in each zone. `disk`: GiB of each node."
  type = map(object({
    instance = string
    max      = optional(number, 2)
    disk     = optional(number, 200)
  }))
  default  = {}
  nullable = false

  validation {
    condition     = alltrue([for name in keys(var.gpus) : can(regex("^[a-z0-9]([a-z0-9-]{0,18}[a-z0-9])?$", name))])
    error_message = "The name of a GPU type must have 1 to 20 lower-case letters, digits and inner hyphens, such as l4."
  }
  validation {
    condition     = alltrue([for gpu in values(var.gpus) : gpu.max >= 1])
    error_message = "A GPU type needs a `max` of at least 1. To have no such nodes, remove the type."
  }
}

variable "database" {
  description = "PostgreSQL server: version (\"17\": RDS installs minor versions; \"17.5\": it doesn't), instance class, storage in GiB, number of zones."
  type = object({
    version  = optional(string, "17")
    instance = optional(string, "db.m7g.large")
    storage  = optional(number, 100)
    zones    = optional(number, 2)
  })
  default = {}

  validation {
    condition     = contains([1, 2], var.database.zones)
    error_message = "The number of database zones must be 1 or 2."
  }
}

variable "retention_days" {
  description = "Days that Object Lock protects blobs (governance mode; null: no lock, so `erase` takes effect at once), and days until old versions are deleted."
  type        = object({ blobs = optional(number), old_versions = optional(number, 30) })
  default     = {}

  validation {
    condition     = coalesce(var.retention_days.blobs, 1) >= 1 && var.retention_days.old_versions >= 1
    error_message = "Retention must be at least one day."
  }
}

variable "origins" {
  description = "Origins of web pages that can upload and download directly (CORS)."
  type        = list(string)
  default     = []
}

variable "is_kept" {
  description = "Whether to prevent `terraform destroy` from deleting the database and non-empty buckets."
  type        = bool
  default     = true
}

variable "more_repositories" {
  description = "Further image repositories, such as env-boosting and env-translator-boosting for the environment uv:boosting."
  type        = set(string)
  default     = []
  nullable    = false
}
