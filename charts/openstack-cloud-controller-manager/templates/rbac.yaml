{{- include "openstack-cloud-controller-manager.defaults" . -}}
{{- $own := printf "underlay:helm:%s:%s" .Release.Namespace .Release.Name -}}
{{- $rights := .Files.Get "files/rights.yaml" | fromYaml -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "openstack-cloud-controller-manager.metadata" (list . .Values.serviceAccountName .Release.Namespace nil) | nindent 2 }}
{{- if ne .Values.hosted.cluster "management" }}
{{- /* The first name is the one that others know. What a distribution writes into that role takes nothing from the second. */}}
{{- range $name := list .Values.clusterRoleName $own | uniq }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  {{- include "openstack-cloud-controller-manager.metadata" (list $ $name "" nil) | nindent 2 }}
rules:
  {{- toYaml (concat $rights.cluster (eq $name $.Values.clusterRoleName | ternary $.Values.extraRules list) | uniq) | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  {{- include "openstack-cloud-controller-manager.metadata" (list $ $name "" nil) | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name | quote }}
subjects:
  - kind: ServiceAccount
    name: {{ $.Values.serviceAccountName | quote }}
    namespace: {{ $.Release.Namespace | quote }}
{{- end }}
---
# The leader lease and the list of routes are there whatever the namespace of the release is.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "openstack-cloud-controller-manager.metadata" (list . $own "kube-system" nil) | nindent 2 }}
rules:
  {{- toYaml (index $rights "kube-system") | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "openstack-cloud-controller-manager.metadata" (list . $own "kube-system" nil) | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $own | quote }}
subjects:
  - kind: ServiceAccount
    name: {{ .Values.serviceAccountName | quote }}
    namespace: {{ .Release.Namespace | quote }}
{{- end }}
