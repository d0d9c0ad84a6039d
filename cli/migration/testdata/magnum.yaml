# The image's own user is root, and so is the owner of the file.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: openstack-cloud-controller-manager, namespace: kube-system}
spec:
  selector: {matchLabels: {k8s-app: openstack-cloud-controller-manager}}
  template:
    metadata: {labels: {k8s-app: openstack-cloud-controller-manager}}
    spec:
      serviceAccountName: cloud-controller-manager
      containers:
        - name: openstack-cloud-controller-manager
          image: registry.example.org/openstack-cloud-controller-manager:v1.23.1
          command: [/bin/openstack-cloud-controller-manager, --cloud-config=/etc/kubernetes/cloud-config-occm, --cluster-name=5b6f]
          volumeMounts: [{name: cloudconfig, mountPath: /etc/kubernetes}]
      volumes: [{name: cloudconfig, hostPath: {path: /etc/kubernetes}}]
