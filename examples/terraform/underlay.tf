data "openstack_identity_auth_scope_v3" "you" {
  name = "you"
}

resource "openstack_identity_application_credential_v3" "underlay" {
  count = var.credential_id == null ? 1 : 0
  name  = "${var.name}-${openstack_networking_router_v2.cluster.id}"
  roles = local.roles
  lifecycle {
    # Keystone adds the roles that these imply. A new name would replace the credential that the cluster uses.
    ignore_changes = [roles, name]
  }
}

locals {
  # Keystone gives a credential without roles all of yours, so the list must not be empty.
  roles = coalescelist(var.roles, [for role in data.openstack_identity_auth_scope_v3.you.roles : role.role_name if lower(role.role_name) != "admin"], ["member"])

  created   = openstack_identity_application_credential_v3.underlay
  keystone  = one([for service in data.openstack_identity_auth_scope_v3.you.service_catalog : service if service.type == "identity"])
  auth_urls = [for endpoint in local.keystone.endpoints : endpoint.url if endpoint.interface == "public"]

  block_storage = var.ignore_volume_az ? "\n\n[BlockStorage]\nignore-volume-az=true" : ""

  cloud_conf = <<-EOT
    [Global]
    auth-url=${local.auth_urls[0]}
    region=${openstack_networking_router_v2.cluster.region}
    application-credential-id=${coalesce(var.credential_id, one(local.created[*].id))}
    application-credential-secret="${coalesce(one(local.created[*].secret), var.credential_secret)}"

    [Route]
    router-id=${openstack_networking_router_v2.cluster.id}
    address-pairs-only=${var.on_link}
    on-link=${var.on_link}

    [LoadBalancer]
    floating-network-id=${data.openstack_networking_network_v2.external.id}
    lb-provider=${var.lb_provider}
    manage-security-groups=true${local.block_storage}
  EOT
}

resource "terraform_data" "cloud_conf" {
  triggers_replace = sha256(local.cloud_conf)
  provisioner "local-exec" {
    command     = "umask 077 && printenv CONTENT > cloud.conf"
    environment = { CONTENT = local.cloud_conf }
  }
}

# Destroyed after the servers and before the network: it removes what the cluster has made in the project.
resource "terraform_data" "cleanup" {
  input      = var.name
  depends_on = [terraform_data.cloud_conf, openstack_networking_router_interface_v2.nodes]
  provisioner "local-exec" {
    when        = destroy
    command     = "sh cluster.sh cleanup"
    environment = { NAME = self.input == null ? "" : self.input }
  }
}
