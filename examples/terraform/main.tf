# A kubeadm cluster whose pods need no overlay. README.md has the commands.
terraform {
  required_version = ">= 1.4"
  required_providers {
    openstack = {
      source  = "terraform-provider-openstack/openstack"
      version = "~> 3.4"
    }
  }
}

# The cloud is that of OS_CLOUD, or of an openrc.
provider "openstack" {}

locals {
  # ./user-data must have been made for these two ranges.
  node_cidr = "10.0.0.0/24"
  pod_cidr  = "10.244.0.0/16"
}
