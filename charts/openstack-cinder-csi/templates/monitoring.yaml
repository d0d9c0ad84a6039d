{{- include "openstack-cinder-csi.defaults" . -}}
{{- if ne .Values.hosted.cluster "workload" -}}
{{- $name := include "openstack-cinder-csi.name" . -}}
{{- $labels := include "openstack-cinder-csi.labels" (list . "controllerplugin") | fromYaml -}}
{{- with .Values.csi.plugin.podMonitor }}
{{- if eq (toString .enabled) "true" }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}-controllerplugin
  namespace: {{ quote $.Release.Namespace }}
  labels:
    {{- merge (dict) (.additionalLabels | default dict) $labels | toYaml | nindent 4 }}
  {{- with $.Values.commonAnnotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  jobLabel: component
  selector:
    matchLabels:
      {{- include "openstack-cinder-csi.selector" (list $ "controllerplugin") | nindent 6 }}
  podMetricsEndpoints:
    - port: http
      interval: 30s
{{- end }}
{{- end }}
{{- with .Values.csi.plugin.prometheusRule }}
{{- if eq (toString .enabled) "true" }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ quote $name }}
  namespace: {{ quote $.Release.Namespace }}
  labels:
    {{- merge (dict) (.additionalLabels | default dict) $labels | toYaml | nindent 4 }}
spec:
  groups:
    - name: underlay-volumes
      rules:
        {{- $manual := .manualURL }}
        {{- range $group := ($.Files.Get "files/rules.yaml" | fromYaml).groups }}
        {{- if ne $group.name "underlay" }}
        {{- range $group.rules }}
        {{- /* The chart of the cloud controller manager has the same rules. If it is installed, it raises the alert. */}}
        {{- if eq $group.name "underlay-openstack" }}
          {{- $_ := set . "expr" (printf "(%s)\nunless on (cluster, namespace, job) ALERTS{alertname=%q, chart!=%q}" .expr .alert $.Chart.Name) }}
          {{- $_ = set .labels "chart" $.Chart.Name }}
        {{- end }}
        {{- /* Here the driver is known to be installed, even if it has never been scraped. */}}
        {{- if eq .alert "UnderlayCSIControllerDown" }}
          {{- $_ := set . "expr" (printf "%s\n  or absent_over_time(underlay_csi_panics_total[1d])" .expr) }}
        {{- end }}
        {{- if $manual }}
          {{- $page := .annotations.runbook | trimPrefix "docs/" | replace ".md" ".html" }}
          {{- $_ := set .annotations "runbook_url" (printf "%s/%s" (trimSuffix "/" $manual) $page) }}
        {{- end }}
        - {{- toYaml . | nindent 10 }}
        {{- end }}
        {{- end }}
        {{- end }}
{{- end }}
{{- end }}
{{- with .Values.csi.plugin.dashboard }}
{{- if eq (toString .enabled) "true" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboard
  namespace: {{ quote $.Release.Namespace }}
  labels:
    {{- merge (dict) (.additionalLabels | default dict) (dict "grafana_dashboard" "1") $labels | toYaml | nindent 4 }}
data:
  underlay-volumes.json: {{ $.Files.Get "files/dashboard.json" | quote }}
{{- end }}
{{- end }}
{{- end }}
