variable "app" {
  description = "Label `app` of the Job's pod, name of its NetworkPolicy, and prefix of its name."
  type        = string
  nullable    = false
}

variable "namespace" {
  description = "Namespace of the Job."
  type        = string
  nullable    = false
}

variable "placement" {
  description = "Fields that are added to the specification of the pod: nodeSelector and tolerations."
  type        = any
  nullable    = false
}

variable "container" {
  description = "The container's image, arguments and variables."
  type        = object({ image = string, args = list(string), env = optional(map(string), {}) })
  nullable    = false
}

variable "secret" {
  description = "Name of the Secret whose files are in /secrets."
  type        = string
  nullable    = false
}

variable "server" {
  description = "The only destination of the pod, apart from DNS: the pods with this label `app`, or with null, the addresses of `cidr`."
  type        = object({ app = string, ports = list(number), cidr = optional(string, "0.0.0.0/0") })
  nullable    = false
}
