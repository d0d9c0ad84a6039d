# A shell script around a program at another path; the image has no name, cloud.conf is a ConfigMap's.
apiVersion: apps/v1
kind: Deployment
metadata: {name: openstack-cloud-controller-manager, namespace: openshift-cloud-controller-manager}
spec:
  replicas: 2
  selector: {matchLabels: {k8s-app: openstack-cloud-controller-manager}}
  template:
    metadata: {labels: {k8s-app: openstack-cloud-controller-manager}}
    spec:
      serviceAccount: cloud-controller-manager
      containers:
        - name: cloud-controller-manager
          image: quay.example.org/release@sha256:0000000000000000000000000000000000000000000000000000000000000000
          env: [{name: CLOUD_CONFIG, value: /etc/openstack/config/cloud.conf}]
          command:
            - /bin/bash
            - -c
            - |
              #!/bin/bash
              set -o allexport
              # the node's own, if it's there
              if [[ -f /etc/kubernetes/address.env ]]; then
                source /etc/kubernetes/address.env
              fi
              exec /usr/bin/openstack-cloud-controller-manager \
              --cloud-config=$(CLOUD_CONFIG) \
              --cloud-provider=openstack \
              --configure-cloud-routes=false \
              --leader-elect-resource-namespace=openshift-cloud-controller-manager
          volumeMounts: [{name: config, mountPath: /etc/openstack/config}]
      volumes: [{name: config, configMap: {name: cloud-conf, items: [{key: conf, path: cloud.conf}]}}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: cloud-conf, namespace: openshift-cloud-controller-manager}
data: {conf: "[Global]\nuse-clouds=true\n"}
---
# The operator beside it is none.
apiVersion: apps/v1
kind: Deployment
metadata: {name: operator, namespace: openshift-cloud-controller-manager-operator}
spec:
  selector: {matchLabels: {k8s-app: operator}}
  template:
    metadata: {labels: {k8s-app: operator}}
    spec: {containers: [{name: operator, image: registry.example.org/openstack-cloud-controller-manager-operator:v1, args: [--cloud-config=x]}]}
