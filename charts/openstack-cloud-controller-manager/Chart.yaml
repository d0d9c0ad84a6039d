apiVersion: v2
name: openstack-cloud-controller-manager
description: Nodes, load balancers and pod routes of Kubernetes on OpenStack, by Underlay's cloud controller manager
type: application
# Both follow internal/version. appVersion is the default tag of the image.
version: 0.2.0
appVersion: v0.2.0
