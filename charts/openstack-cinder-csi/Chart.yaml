apiVersion: v2
name: openstack-cinder-csi
description: Volumes of OpenStack's Cinder for Kubernetes, by Underlay's CSI driver
type: application
# Older API servers reject the pods' seccompProfile. -0 admits versions such as 1.30.4-gke.1.
kubeVersion: ">=1.19.0-0"
# Both follow internal/version. appVersion is the default tag of the image.
version: 0.10.0
appVersion: v0.10.0
