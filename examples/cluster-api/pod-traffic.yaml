# A patch for the OpenStackCluster. It allows all traffic between the nodes and from the pod range.
- op: add
  path: /spec/managedSecurityGroups/allowAllInClusterTraffic
  value: true
# Before CAPO 0.15, the field is named allNodesSecurityGroupRules.
- op: add
  path: /spec/managedSecurityGroups/clusterNodesSecurityGroupRules/-
  value: {name: pods, direction: ingress, etherType: IPv4, remoteIPPrefix: 192.168.0.0/16}
