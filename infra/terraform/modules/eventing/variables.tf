variable "namespace" {
  description = "Existing namespace of the broker and the functions."
  type        = string
  nullable    = false
}

variable "services" {
  description = "Names of the Knative Services, by function: the output of the module functions."
  type        = map(string)
  nullable    = false

  validation {
    condition     = contains(keys(var.services), "sweep")
    error_message = "The function sweep is missing: it receives undeliverable events and the timer's events."
  }
}

variable "broker" {
  description = "Name of the Broker, its class, and the ConfigMap that configures it (null: kafka-broker-config in knative-eventing for the class Kafka, otherwise the cluster's default)."
  type = object({
    name   = optional(string, "polyshare")
    class  = optional(string, "MTChannelBasedBroker")
    config = optional(object({ name = string, namespace = string }))
  })
  default  = {}
  nullable = false
}

variable "delivery" {
  description = "Number of retries of an event, delay between them and time limit of each (ISO 8601). After the last, the event goes to sweep."
  type = object({
    retry         = optional(number, 5)
    backoff       = optional(string, "exponential")
    backoff_delay = optional(string, "PT0.5S")
    timeout       = optional(string, "PT120S")
  })
  default  = {}
  nullable = false

  validation {
    condition     = contains(["linear", "exponential"], var.delivery.backoff)
    error_message = "The backoff must be \"linear\" or \"exponential\"."
  }
  validation {
    condition     = var.delivery.retry >= 0 && var.delivery.retry <= 20
    error_message = "The number of retries must be 0 to 20."
  }
  validation {
    condition     = alltrue([for d in [var.delivery.backoff_delay, var.delivery.timeout] : can(regex("^PT[0-9.]+[SM]$", d))])
    error_message = "Write durations in ISO 8601, such as PT0.5S or PT2M."
  }
}

variable "sweep_schedule" {
  description = "Schedule of sweep, in cron format. With six fields, the first is seconds."
  type        = string
  default     = "*/30 * * * * *"
  nullable    = false

  validation {
    condition     = can(regex("^(\\S+ ){4,5}\\S+$", var.sweep_schedule))
    error_message = "The schedule must have five or six cron fields, such as \"*/30 * * * * *\" for every 30 seconds."
  }
}
