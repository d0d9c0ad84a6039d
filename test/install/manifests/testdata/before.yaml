# What runs before the move, as far as it matters for replacing it in place: the
# names, the selector and the role reference, which cannot be changed, and wider rules.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: cloud-controller-manager
  namespace: kube-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: system:cloud-controller-manager
rules:
  - apiGroups: [""]
    resources: [secrets, services, configmaps]
    verbs: ["*"]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: system:cloud-controller-manager
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: system:cloud-controller-manager
subjects:
  - kind: ServiceAccount
    name: cloud-controller-manager
    namespace: cloud
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: openstack-cloud-controller-manager
  namespace: kube-system
  labels:
    k8s-app: openstack-cloud-controller-manager
spec:
  selector:
    matchLabels:
      k8s-app: openstack-cloud-controller-manager
  template:
    metadata:
      labels:
        k8s-app: openstack-cloud-controller-manager
    spec:
      hostNetwork: true
      serviceAccountName: cloud-controller-manager
      nodeSelector:
        node-role.kubernetes.io/control-plane: ""
      containers:
        - name: openstack-cloud-controller-manager
          image: registry.example.org/before:v1
          args: [/bin/openstack-cloud-controller-manager, "--cloud-config=$(CLOUD_CONFIG)"]
          env:
            - {name: CLOUD_CONFIG, value: /etc/config/cloud.conf}
          volumeMounts:
            - {name: certs, mountPath: /etc/ssl/certs}
            - {name: cloud-config-volume, mountPath: /etc/config}
      volumes:
        - name: certs
          hostPath: {path: /etc/ssl/certs}
        - name: cloud-config-volume
          secret: {secretName: cloud-config}
