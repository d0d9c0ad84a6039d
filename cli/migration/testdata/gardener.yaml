# A hosted control plane: flags that Kubernetes no longer has, and a kubeconfig of its own.
apiVersion: apps/v1
kind: Deployment
metadata: {name: cloud-controller-manager, namespace: shoot--a--b, annotations: {resources.gardener.cloud/origin: seed}}
spec:
  replicas: 1
  selector: {matchLabels: {app: kubernetes, role: cloud-controller-manager}}
  template:
    metadata: {labels: {app: kubernetes, role: cloud-controller-manager}}
    spec:
      containers:
        - name: openstack-cloud-controller-manager
          image: registry.example.org/renamed:v1
          command: [/bin/openstack-cloud-controller-manager, --allocate-node-cidrs=true, --cloud-provider=openstack, --cloud-config=/etc/cloud/cloudprovider.conf, --cluster-cidr=100.96.0.0/11, --port=0, --kubeconfig=/var/lib/ccm/kubeconfig]
          volumeMounts: [{name: config, mountPath: /etc/cloud}]
      volumes: [{name: config, projected: {sources: [{secret: {name: provider, items: [{key: conf, path: cloudprovider.conf}]}}, {configMap: {name: trust}}]}}]
---
apiVersion: v1
kind: Secret
metadata: {name: provider, namespace: shoot--a--b}
data: {conf: W0dsb2JhbF0K}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: kube-controller-manager, namespace: shoot--a--b}
spec:
  selector: {matchLabels: {role: controller-manager}}
  template:
    metadata: {labels: {role: controller-manager}}
    spec: {containers: [{name: kcm, image: registry.example.org/kube-controller-manager:v1, command: [/usr/local/bin/kube-controller-manager, --cloud-provider=openstack, --cloud-config=x]}]}
