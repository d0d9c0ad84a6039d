apiVersion: v2
name: openstack-cinder-csi
description: Volumes of OpenStack's Cinder for Kubernetes, by Underlay's CSI driver
type: application
# Both follow internal/version. appVersion is the default tag of the image.
version: 0.2.0
appVersion: v0.2.0
