# What a release of kubernetes/cloud-provider-openstack's chart leaves in a cluster: its names, selectors and
# the fields that its pods have.
apiVersion: v2
name: openstack-cloud-controller-manager
version: 2.36.0
appVersion: v1.36.0
