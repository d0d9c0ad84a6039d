variable "image" {
  description = "Name of a stock image of Ubuntu 24.04 or Debian 13, or of any with cloud-init, containerd and kubeadm 1.31 or newer."
  type        = string
}

variable "flavor" {
  description = "Name of a flavor with 2 processors and 2 GiB of memory, or more. A change resizes all servers at once."
  type        = string
}

variable "external_network" {
  description = "Name of the network that has the floating IPs."
  type        = string
}

variable "ssh_user" {
  description = "The image's default user, who may use sudo."
  type        = string
}

variable "boot_volume_gb" {
  description = "Size of a volume from which each new server boots, for flavors without a disk. 0 is the flavor's disk."
  default     = 0
}

variable "name_servers" {
  description = "Name servers of the nodes, where the cloud gives subnets none."
  type        = list(string)
  default     = null
}

variable "kubernetes_repository" {
  description = "Where an image without kubeadm gets its packages. The address names the version."
  default     = "https://pkgs.k8s.io/core:/stable:/v1.37/deb"
}

variable "ssh_key" {
  description = "Path of your private key. The public key is beside it, with .pub at the end."
  default     = "~/.ssh/id_ed25519"
}

variable "name" {
  description = "Name of the cluster and its objects. No other cluster of the project may have this name."
  default     = "underlay"
}

variable "workers" {
  description = "Number of nodes besides the control plane. Drain the last ones before you lower it."
  default     = 1
}

variable "admin_cidr" {
  description = "Who may reach SSH and the Kubernetes API."
  default     = "0.0.0.0/0"
}

variable "credential_id" {
  description = "An existing application credential for the cluster. By default one is created, which needs a password or a token."
  type        = string
  default     = null
}

variable "credential_secret" {
  description = "The secret of credential_id."
  type        = string
  default     = null
  sensitive   = true
}

variable "roles" {
  description = "Roles of a credential that is created; a later change has no effect. The default is all of yours except admin."
  type        = list(string)
  default     = null
}

variable "lb_provider" {
  description = "Octavia's provider: amphora or ovn."
  default     = "amphora"
}

variable "ignore_volume_az" {
  description = "Let nodes in every zone use every volume. underlay config check --cloud says if the cloud needs it."
  type        = bool
  default     = false
}

variable "proxy_mode" {
  description = "Mode of kube-proxy: iptables, nftables or ipvs. A later change has no effect."
  default     = "iptables"
}

variable "on_link" {
  description = "For more than 30 nodes. ./user-data must come from `underlay node-config --on-link`."
  default     = false
}
