# Adds Underlay to CAPO's default cluster template. See docs/how-to/use-a-cluster-installer.md#cluster-api.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - cluster.yaml # from clusterctl generate cluster
  - resource-set.yaml
secretGenerator:
  - name: blue-underlay
    type: addons.cluster.x-k8s.io/resource-set
    files: [underlay.yaml] # from helm template
    options:
      disableNameSuffixHash: true
      labels: {app.kubernetes.io/name: underlay}
patches:
  - target: {kind: Cluster}
    patch: |
      kind: Cluster
      metadata: {name: blue, labels: {underlay: blue}}
  # Without the kubelet's provider-id argument, a rolling update waits until Underlay has initialized each new worker.
  - target: {kind: KubeadmConfigTemplate}
    patch: |
      - {op: test, path: /spec/template/spec/joinConfiguration/nodeRegistration/kubeletExtraArgs/1/name, value: provider-id}
      - {op: remove, path: /spec/template/spec/joinConfiguration/nodeRegistration/kubeletExtraArgs/1}
  # Without an overlay:
  #- {target: {kind: OpenStackCluster}, path: pod-traffic.yaml}
