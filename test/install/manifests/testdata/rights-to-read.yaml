# An account that only reads: others write, as whom it may act (--use-service-account-credentials).
apiVersion: v1
kind: Namespace
metadata: {name: example}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: example-ccm}
rules:
  - {apiGroups: [""], resources: [nodes, services], verbs: [get, list, watch]}
  - {apiGroups: [""], resources: [events], verbs: [create, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: example-ccm}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: example-ccm}
subjects: [{kind: ServiceAccount, name: ccm, namespace: example}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: ccm, namespace: kube-system}
rules:
  - {apiGroups: [""], resources: [serviceaccounts], verbs: [create, get]}
  - {apiGroups: [""], resources: [serviceaccounts/token], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: ccm, namespace: kube-system}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: ccm}
subjects: [{kind: ServiceAccount, name: ccm, namespace: example}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: ccm, namespace: example}
rules: [{apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, list, create, update]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: ccm, namespace: example}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: ccm}
subjects: [{kind: ServiceAccount, name: ccm, namespace: example}]
