apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: capacity, namespace: kube-system}
rules:
  - apiGroups: [storage.k8s.io]
    resources: [csistoragecapacities]
    verbs: [get, list, watch, create, update, patch, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: capacity, namespace: kube-system}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: capacity}
subjects: [{kind: ServiceAccount, name: csi-cinder-controller-sa, namespace: kube-system}]
