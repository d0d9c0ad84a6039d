variable "image" {
  description = "Name of an image with cloud-init, containerd and kubeadm 1.31 or newer."
  type        = string
}

variable "flavor" {
  description = "Name of a flavor with a root disk, 2 processors and 2 GiB of memory, or more."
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

variable "ssh_key" {
  description = "Path of your private key. The public key is beside it, with .pub at the end."
  default     = "~/.ssh/id_ed25519"
}

variable "name" {
  description = "Name of the cluster and its objects. No other cluster of the project may have this name."
  default     = "underlay"
}

variable "workers" {
  description = "Number of nodes besides the control plane."
  default     = 1
}

variable "admin_cidr" {
  description = "Who may reach SSH and the Kubernetes API."
  default     = "0.0.0.0/0"
}

variable "roles" {
  description = "Roles of the cluster's credential. The default is all of yours; administrators should name fewer."
  type        = list(string)
  default     = null
}

variable "lb_provider" {
  description = "Octavia's provider: amphora or ovn."
  default     = "amphora"
}

variable "proxy_mode" {
  description = "Mode of kube-proxy: iptables, nftables or ipvs."
  default     = "iptables"
}

variable "on_link" {
  description = "For more than 30 nodes. ./user-data must come from `underlay node-config --on-link`."
  default     = false
}
