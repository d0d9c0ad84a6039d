// Package servers follows the manual's Terraform example on virtual machines: OpenTofu, Nova's libvirt
// driver, cloud-init, kubeadm and both charts are real. `make test-servers` starts the OpenStack that it needs.
package servers
