# The Secret contains a cluster name and a credential, so each cluster needs its own ClusterResourceSet.
apiVersion: addons.cluster.x-k8s.io/v1beta2
kind: ClusterResourceSet
metadata:
  name: blue-underlay
spec:
  strategy: Reconcile
  clusterSelector:
    matchLabels:
      underlay: blue
  resources:
    - kind: Secret
      name: blue-underlay
