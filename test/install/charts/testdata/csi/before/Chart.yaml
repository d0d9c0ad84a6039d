# What a release of kubernetes/cloud-provider-openstack's chart leaves in a cluster: its names, selectors and
# what Kubernetes lets nobody change.
apiVersion: v2
name: openstack-cinder-csi
version: 2.36.0
appVersion: v1.36.0
