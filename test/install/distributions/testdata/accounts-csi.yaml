# Whom most distributions give those rights.
apiVersion: v1
kind: ServiceAccount
metadata: {name: csi-cinder-controller-sa, namespace: kube-system}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: csi-cinder-node-sa, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: csi-attacher-binding}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: csi-attacher-role}
subjects: [{kind: ServiceAccount, name: csi-cinder-controller-sa, namespace: kube-system}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: csi-provisioner-binding}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: csi-provisioner-role}
subjects: [{kind: ServiceAccount, name: csi-cinder-controller-sa, namespace: kube-system}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: csi-nodeplugin-binding}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: csi-nodeplugin-role}
subjects: [{kind: ServiceAccount, name: csi-cinder-node-sa, namespace: kube-system}]
