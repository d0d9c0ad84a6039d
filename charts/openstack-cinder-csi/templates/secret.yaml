{{- include "openstack-cinder-csi.defaults" . -}}
{{- with .Installed.secret }}
{{- if .render }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ quote .name }}
  namespace: {{ quote $.Release.Namespace }}
  {{- if .keep }}
  annotations:
    helm.sh/resource-policy: keep
  {{- end }}
type: Opaque
{{- /* A file that is no longer named here stays in the Secret: the API server only adds stringData to data. */}}
{{- with .write }}
stringData:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}
