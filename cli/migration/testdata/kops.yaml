# A DaemonSet of another name; cloud.conf is a file of the node.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: openstack-cloud-provider, namespace: kube-system, labels: {k8s-addon: openstack.addons.k8s.io}}
spec:
  selector: {matchLabels: {name: openstack-cloud-provider}}
  template:
    metadata: {labels: {name: openstack-cloud-provider}}
    spec:
      serviceAccountName: cloud-controller-manager
      securityContext: {runAsUser: 1001}
      containers:
        - name: openstack-cloud-controller-manager
          image: registry.example.org/occm:1
          args: [/bin/openstack-cloud-controller-manager, --v=2, --cluster-name=blue.example.org, --cloud-config=/etc/kubernetes/cloud.config, --address=127.0.0.1, --experimental=1]
          volumeMounts: [{name: cloudconfig, mountPath: /etc/kubernetes/cloud.config}]
      volumes: [{name: cloudconfig, hostPath: {path: /etc/kubernetes/cloud.config}}]
