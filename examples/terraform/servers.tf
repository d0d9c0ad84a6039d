# Port 0 is that of the control plane.
resource "openstack_networking_port_v2" "node" {
  count              = 1 + var.workers
  name               = "${var.name}-${count.index}"
  network_id         = openstack_networking_network_v2.nodes.id
  security_group_ids = [openstack_networking_secgroup_v2.nodes.id]
  depends_on         = [terraform_data.cleanup]
  lifecycle {
    # Underlay adds the node's pod CIDR. Without this line, every apply removes it.
    ignore_changes = [allowed_address_pairs]
  }
}

resource "openstack_networking_floatingip_v2" "api" {
  pool    = var.external_network
  port_id = openstack_networking_port_v2.node[0].id
}

resource "openstack_compute_keypair_v2" "admin" {
  name       = var.name
  public_key = file(pathexpand("${var.ssh_key}.pub"))
}

data "openstack_images_image_v2" "boot" {
  count       = var.boot_volume_gb > 0 ? 1 : 0
  name        = var.image
  most_recent = true
}

# The control plane. No security_groups here: that list would remove the groups of Services at every apply.
resource "openstack_compute_instance_v2" "node" {
  count        = 1
  name         = "${var.name}-0"
  image_name   = var.image
  flavor_name  = var.flavor
  key_pair     = openstack_compute_keypair_v2.admin.name
  user_data    = file("user-data")
  config_drive = true
  network {
    port = openstack_networking_port_v2.node[0].id
  }
  dynamic "block_device" {
    for_each = data.openstack_images_image_v2.boot
    content {
      source_type           = "image"
      uuid                  = block_device.value.id
      destination_type      = "volume"
      volume_size           = var.boot_volume_gb
      delete_on_termination = true
    }
  }
  lifecycle {
    # Each would wipe all running nodes at once. New nodes get the new values.
    ignore_changes = [image_name, block_device, user_data, key_pair]
  }
}

# A new control plane is a new cluster. Unlike the server, this is replaced also after the server was deleted by hand.
resource "terraform_data" "cluster" {
  triggers_replace = openstack_compute_instance_v2.node[0].id
}

resource "openstack_compute_instance_v2" "worker" {
  count        = var.workers
  name         = "${var.name}-${1 + count.index}"
  image_name   = var.image
  flavor_name  = var.flavor
  key_pair     = openstack_compute_keypair_v2.admin.name
  user_data    = file("user-data")
  config_drive = true
  network {
    port = openstack_networking_port_v2.node[1 + count.index].id
  }
  dynamic "block_device" {
    for_each = data.openstack_images_image_v2.boot
    content {
      source_type           = "image"
      uuid                  = block_device.value.id
      destination_type      = "volume"
      volume_size           = var.boot_volume_gb
      delete_on_termination = true
    }
  }
  lifecycle {
    ignore_changes       = [image_name, block_device, user_data, key_pair]
    replace_triggered_by = [terraform_data.cluster]
  }
}

locals {
  control_plane = {
    SSH_KEY    = pathexpand(var.ssh_key)
    SSH_USER   = var.ssh_user
    API        = openstack_networking_floatingip_v2.api.address
    API_ID     = openstack_compute_instance_v2.node[0].id
    REPOSITORY = trimsuffix(var.kubernetes_repository, "/")
    ON_LINK    = var.on_link
  }
}

resource "terraform_data" "init" {
  triggers_replace = openstack_compute_instance_v2.node[0].id
  depends_on       = [openstack_networking_secgroup_rule_v2.admin, openstack_networking_secgroup_rule_v2.nodes]
  provisioner "local-exec" {
    command = "sh cluster.sh init"
    environment = merge(local.control_plane, {
      CONFIG = templatefile("kubeadm.yaml", {
        name = var.name, api = local.control_plane.API, pod_cidr = local.pod_cidr, proxy_mode = var.proxy_mode
      })
    })
  }
}

resource "terraform_data" "join" {
  count            = var.workers
  triggers_replace = openstack_compute_instance_v2.worker[count.index].id
  depends_on       = [terraform_data.init]
  provisioner "local-exec" {
    command = "sh cluster.sh join"
    environment = merge(local.control_plane, {
      WORKER    = openstack_compute_instance_v2.worker[count.index].access_ip_v4
      WORKER_ID = openstack_compute_instance_v2.worker[count.index].id
    })
  }
}

output "control_plane" {
  description = "The address for SSH and the Kubernetes API."
  value       = openstack_networking_floatingip_v2.api.address
}
