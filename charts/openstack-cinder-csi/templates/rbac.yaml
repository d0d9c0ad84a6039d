{{- include "openstack-cinder-csi.defaults" . -}}
{{- $events := dict "apiGroups" (list "") "resources" (list "events") "verbs" (list "list" "watch" "create" "update" "patch") -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: csi-cinder-controller-sa
  namespace: {{ quote .Release.Namespace }}
{{- if ne .Values.hosted.cluster "management" }}
---
# The node service asks the API server for nothing.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: csi-cinder-node-sa
  namespace: {{ quote .Release.Namespace }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: csi-attacher-role
rules:
  - apiGroups: [""]
    resources: [persistentvolumes]
    verbs: [get, list, watch, patch]
  - apiGroups: [storage.k8s.io]
    resources: [csinodes]
    verbs: [get, list, watch]
  - apiGroups: [storage.k8s.io]
    resources: [volumeattachments]
    verbs: [get, list, watch, patch]
  - apiGroups: [storage.k8s.io]
    resources: [volumeattachments/status]
    verbs: [patch]
  {{- with .Values.extraRules.attacher }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
---
# The driver reads the annotations of a claim with these, too (--pvc-annotations).
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: csi-provisioner-role
rules:
  - apiGroups: [""]
    resources: [persistentvolumes]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get, list, watch, update]
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list, watch]
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses, csinodes, volumeattributesclasses]
    verbs: [get, list, watch]
  - {{- toYaml $events | nindent 4 }}
  # The driver marks new volumes with the UID of kube-system, the cluster's ID.
  - apiGroups: [""]
    resources: [namespaces]
    resourceNames: [kube-system]
    verbs: [get]
  # A snapshot is held while a volume is made from it.
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshots]
    verbs: [get, list, watch, update]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshotcontents]
    verbs: [get, list, watch]
  {{- with .Values.extraRules.provisioner }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: csi-resizer-role
rules:
  - apiGroups: [""]
    resources: [persistentvolumes]
    verbs: [get, list, watch, patch]
  - apiGroups: [""]
    resources: [persistentvolumeclaims, pods]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [persistentvolumeclaims/status]
    verbs: [patch]
  - apiGroups: [storage.k8s.io]
    resources: [volumeattributesclasses]
    verbs: [get, list, watch]
  - {{- toYaml $events | nindent 4 }}
  {{- with concat (.Values.csi.resizer.extraRbac | default list) (.Values.extraRules.resizer | default list) }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- $roles := list "attacher" "provisioner" "resizer" "nodeplugin" }}
{{- if or (ne (toString .Values.csi.snapshotter.enabled) "false") .Values.extraRules.snapshotter }}
{{- $roles = append $roles "snapshotter" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: csi-snapshotter-role
rules:
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshotclasses]
    verbs: [get, list, watch]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshotcontents]
    verbs: [get, list, watch, update, patch]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshotcontents/status]
    verbs: [update, patch]
  - apiGroups: [groupsnapshot.storage.k8s.io]
    resources: [volumegroupsnapshotclasses]
    verbs: [get, list, watch]
  - apiGroups: [groupsnapshot.storage.k8s.io]
    resources: [volumegroupsnapshotcontents]
    verbs: [get, list, watch, update, patch]
  - apiGroups: [groupsnapshot.storage.k8s.io]
    resources: [volumegroupsnapshotcontents/status]
    verbs: [update, patch]
  - {{- toYaml $events | nindent 4 }}
  {{- with concat (.Values.csi.snapshotter.extraRbac | default list) (.Values.extraRules.snapshotter | default list) }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}
---
# For node services of openstack-cloud-controller-manager, which run beside this one while a release changes.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: csi-nodeplugin-role
rules:
  - {{- toYaml $events | nindent 4 }}
  {{- with .Values.extraRules.nodeplugin }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- range $roles }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: csi-{{ . }}-binding
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: csi-{{ . }}-role
subjects:
  - kind: ServiceAccount
    name: {{ eq . "nodeplugin" | ternary "csi-cinder-node-sa" "csi-cinder-controller-sa" }}
    namespace: {{ quote $.Release.Namespace }}
{{- end }}
{{- /* The sidecars elect leaders in the release's namespace, or where their arguments say. */ -}}
{{- $namespaces := list .Release.Namespace -}}
{{- range .Installed.sidecars -}}
  {{- range regexFindAll "-leader-election-namespace[=\n]\\S+" (join "\n" .args) -1 -}}
    {{- $namespaces = append $namespaces (regexFind "[^=\n]+$" .) -}}
  {{- end -}}
{{- end -}}
{{- range uniq $namespaces }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: csi-cinder-controller
  namespace: {{ quote . }}
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, list, watch, create, update, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: csi-cinder-controller
  namespace: {{ quote . }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: csi-cinder-controller
subjects:
  - kind: ServiceAccount
    name: csi-cinder-controller-sa
    namespace: {{ quote $.Release.Namespace }}
{{- end }}
{{- end }}
