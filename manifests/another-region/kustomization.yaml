# kubectl apply -k manifests/another-region
# A second controller manager, for the nodes of another region (docs/how-to/manage-nodes.md#multi-region-clusters).
# It has everything of its own: for a third region, copy this folder and replace "-two" and the ports.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../daemonset
nameSuffix: -two
patches:
  - target: {kind: DaemonSet}
    patch: |
      - {op: replace, path: /metadata/labels/k8s-app, value: openstack-cloud-controller-manager-two}
      - {op: replace, path: /spec/selector/matchLabels/k8s-app, value: openstack-cloud-controller-manager-two}
      - {op: replace, path: /spec/template/metadata/labels/k8s-app, value: openstack-cloud-controller-manager-two}
      - {op: replace, path: /spec/template/spec/volumes/0/secret/secretName, value: cloud-config-two}
      - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: OS_CCM_REGIONAL, value: "true"}}
      # Nodes only: Services get their load balancers from the first one.
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: "--controllers=cloud-node-controller,cloud-node-lifecycle-controller"}
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: --leader-elect-resource-name=cloud-controller-manager-two}
      # Both may run on one machine.
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: --secure-port=10278}
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: "--cloud-check-bind-address=127.0.0.1:10288"}
      - {op: replace, path: /spec/template/spec/containers/0/ports/0, value: {name: metrics, containerPort: 10278, hostPort: 10278}}
      - {op: replace, path: /spec/template/spec/containers/0/livenessProbe/httpGet/port, value: 10278}
  - target: {kind: Role}
    patch: |
      - {op: test, path: /rules/2/resources/0, value: leases}
      - {op: replace, path: /rules/2/resourceNames/0, value: cloud-controller-manager-two}
