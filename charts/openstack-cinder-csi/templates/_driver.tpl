{{- define "openstack-cinder-csi.name" -}}
  {{- .Values.nameOverride | default .Chart.Name | toString | trunc 63 | trimSuffix "-" -}}
{{- end -}}

{{/* The selectors of the workloads, which cannot be changed. */}}
{{- define "openstack-cinder-csi.selector" -}}
component: {{ last . }}
app: {{ include "openstack-cinder-csi.name" (first .) | quote }}
release: {{ quote (first .).Release.Name }}
{{- end -}}

{{- define "openstack-cinder-csi.labels" -}}
  {{- $root := first . -}}
  {{- $chart := printf "%s-%s" $root.Chart.Name $root.Chart.Version | replace "+" "_" | trunc 63 | trimSuffix "-" -}}
  {{- $labels := include "openstack-cinder-csi.selector" . | fromYaml -}}
  {{- $_ := merge $labels (dict "chart" $chart "heritage" $root.Release.Service) ($root.Values.extraLabels | default dict) -}}
  {{- toYaml $labels -}}
{{- end -}}

{{/* metadata of a workload's pods, with what is written for them alone. */}}
{{- define "openstack-cinder-csi.podMetadata" -}}
  {{- $root := index . 0 -}}
  {{- $own := index . 2 -}}
  {{- $labels := include "openstack-cinder-csi.labels" (list $root (index . 1)) | fromYaml -}}
  {{- $annotations := merge (dict) ($own.podAnnotations | default dict) ($root.Values.commonAnnotations | default dict) -}}
labels:
  {{- toYaml (merge $labels ($own.podLabels | default dict)) | nindent 2 }}
  {{- with $annotations }}
annotations:
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end -}}

{{/*
The arguments of the driver as a JSON list: its own, those for all, and those for this part. Nodes that do
not share the controller's cloud.conf get no flags for its files.
*/}}
{{- define "openstack-cinder-csi.args" -}}
  {{- $root := index . 0 -}}
  {{- $part := index . 1 -}}
  {{- $args := append (index . 2) (printf "--v=%v" $root.Values.logVerbosityLevel) -}}
  {{- range include "openstack-cinder-csi.extraArgs" (list $root "csi.plugin.extraArgs" $root.Values.csi.plugin.extraArgs) | fromJsonArray -}}
    {{- if or (eq $part "controllerPlugin") (include "openstack-cinder-csi.nodesShare" $root) (not (hasPrefix "--cloud-config=" .)) }}{{ $args = append $args . }}{{ end -}}
  {{- end -}}
  {{- $own := list $root (printf "csi.plugin.%s.extraArgs" $part) (index $root.Values.csi.plugin $part).extraArgs -}}
  {{- concat $args (include "openstack-cinder-csi.extraArgs" $own | fromJsonArray) | toJson -}}
{{- end -}}

{{/* The port at which a driver with these arguments answers: the last --http-endpoint counts. */}}
{{- define "openstack-cinder-csi.port" -}}
  {{- regexFindAll "--?http-endpoint[=\n]\\S*:[0-9]+" (join "\n" .) -1 | last | regexFind "[0-9]+$" -}}
{{- end -}}

{{- define "openstack-cinder-csi.livenessProbe" -}}
  {{- with .Values.csi.livenessprobe -}}
initialDelaySeconds: {{ .initialDelaySeconds }}
periodSeconds: {{ .periodSeconds }}
timeoutSeconds: {{ .timeoutSeconds }}
failureThreshold: {{ .failureThreshold }}
  {{- end -}}
{{- end -}}

{{/* Settings shared by both pods. */}}
{{- define "openstack-cinder-csi.placement" -}}
  {{- $root := first . -}}
  {{- $own := last . -}}
nodeSelector:
  {{- toYaml (merge (dict) ($own.nodeSelector | default dict) (dict "kubernetes.io/os" "linux")) | nindent 2 }}
  {{- with $own.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
  {{- end }}
  {{- with $own.hostAliases }}
hostAliases:
  {{- toYaml . | nindent 2 }}
  {{- end }}
  {{- with $root.Values.imagePullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end -}}
