image:
  repository: registry.example.com/team/openstack-cloud-controller-manager
cluster:
  # The name of the Cluster object.
  name: blue
  # Without an overlay, the Cluster's spec.clusterNetwork.pods.cidrBlocks:
  #cidr: 192.168.0.0/16
