{{- include "openstack-cinder-csi.defaults" . -}}
{{- if ne .Values.hosted.cluster "management" -}}
{{- .Values.storageClass.custom -}}
{{- end }}
