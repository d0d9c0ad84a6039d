{{- include "openstack-cloud-controller-manager.defaults" . -}}
{{- with .Installed.secret }}
{{- if .render }}
{{- $metadata := include "openstack-cloud-controller-manager.metadata" (list $ .name $.Release.Namespace nil) | fromYaml }}
{{- if .keep }}{{ $_ := merge $metadata (dict "annotations" (dict "helm.sh/resource-policy" "keep")) }}{{ end }}
apiVersion: v1
kind: Secret
metadata:
  {{- toYaml $metadata | nindent 2 }}
type: Opaque
{{- /* Helm removes a file that the previous revision had, so it is repeated. Other files are not its business. */}}
{{- with get .write "cloud.conf" | default (get .live "cloud.conf") }}
data:
  cloud.conf: {{ b64enc . | quote }}
{{- end }}
{{- end }}
{{- end }}
