{{- include "openstack-cinder-csi.defaults" . -}}
{{- if ne .Values.hosted.cluster "management" -}}
{{- range include "openstack-cinder-csi.standardClasses" . | fromJson }}
---
{{ toYaml . }}
{{- end }}
{{- end }}
