variable "namespace" {
  description = "Existing namespace for the database and its migration."
  type        = string
  nullable    = false
}

variable "url" {
  description = "SQLAlchemy URL of an existing PostgreSQL database, without the password; null deploys a server."
  type        = string
  default     = null

  validation {
    condition     = var.url == null || can(regex("^postgresql://[^/:@]+@[^/]+/[^/?]+", var.url))
    error_message = "The database URL must have the form postgresql://user@host/database, without the password, which is in the Secret."
  }
}

variable "secret" {
  description = "Name of the Secret with the key `password`."
  type        = string
  default     = "polyshare-database"
  nullable    = false
}

variable "images" {
  description = "Images, by digest: `migrate` is the image of the functions, `server` has PostgreSQL (required without a url)."
  type = object({
    migrate = string
    server  = optional(string)
  })
  nullable = false

  validation {
    condition     = alltrue([for image in values(var.images) : image == null || can(regex("@sha256:[0-9a-f]{64}$", image))])
    error_message = "Name each image by its digest (name@sha256:…)."
  }
}

variable "storage" {
  description = "Volume size, storage class (null: the cluster's default), and cache memory of the server."
  type = object({
    size           = optional(string, "20Gi")
    class          = optional(string)
    shared_buffers = optional(string, "128MB")
    connections    = optional(number, 200)
  })
  default  = {}
  nullable = false
}

variable "user_id" {
  description = "User ID and group ID of the server; also the owner of its volume."
  type        = number
  default     = 999
  nullable    = false
}

variable "kubeconfig" {
  description = "Path of the cluster's kubeconfig. Without it, `storage.size` can't change after the first apply."
  type        = string
  default     = null
}

variable "chown_volume" {
  description = "Whether an init container sets the owner of the volume. Needed for volumes that ignore fsGroup, such as hostPath."
  type        = bool
  default     = false
  nullable    = false
}

variable "destination" {
  description = "Address range and port of an existing database, for the NetworkPolicy of the migration."
  type        = object({ cidr = string, port = optional(number, 5432) })
  default     = null
}

variable "backed_up_format" {
  description = "The format of the registry that you have backed up. Without it, the database of an earlier release is not migrated."
  type        = string
  default     = null
}

variable "placement" {
  description = "Fields that are added to the specification of each pod: nodeSelector and tolerations."
  type        = any
  default     = {}
  nullable    = false
}
