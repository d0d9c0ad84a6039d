{{- include "openstack-cloud-controller-manager.defaults" . -}}
{{- if ne .Values.hosted.cluster "workload" -}}
{{- $name := include "openstack-cloud-controller-manager.name" . -}}
{{- if eq (toString .Values.serviceMonitor.enabled) "true" }}
apiVersion: v1
kind: Service
metadata:
  {{- include "openstack-cloud-controller-manager.metadata" (list . $name .Release.Namespace nil) | nindent 2 }}
spec:
  selector:
    {{- include "openstack-cloud-controller-manager.selector" . | nindent 4 }}
  ports:
    - name: http
      port: 10258
      targetPort: http
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "openstack-cloud-controller-manager.metadata" (list . $name .Release.Namespace .Values.serviceMonitor.additionalLabels) | nindent 2 }}
spec:
  jobLabel: component
  selector:
    matchLabels:
      {{- include "openstack-cloud-controller-manager.selector" . | nindent 6 }}
  endpoints:
    - port: http
      scheme: https
      interval: 30s
      # The certificate is the program's own.
      tlsConfig:
        insecureSkipVerify: true
      {{- if .Values.serviceMonitor.authorization }}
      authorization:
        {{- toYaml .Values.serviceMonitor.authorization | nindent 8 }}
      {{- else if not (include "openstack-cloud-controller-manager.metricsAreOpen" .) }}
      bearerTokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token
      {{- end }}
{{- end }}
{{- if eq (toString .Values.prometheusRule.enabled) "true" }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "openstack-cloud-controller-manager.metadata" (list . $name .Release.Namespace .Values.prometheusRule.additionalLabels) | nindent 2 }}
spec:
  groups:
    - name: underlay
      rules:
        {{- $manual := .Values.prometheusRule.manualURL }}
        {{- range $group := ($.Files.Get "files/rules.yaml" | fromYaml).groups }}
        {{- if ne $group.name "underlay-volumes" }}
        {{- range $group.rules }}
        {{- if $manual }}
          {{- $page := .annotations.runbook | trimPrefix "docs/" | replace ".md" ".html" }}
          {{- $_ := set .annotations "runbook_url" (printf "%s/%s" (trimSuffix "/" $manual) $page) }}
        {{- end }}
        - {{- toYaml . | nindent 10 }}
        {{- end }}
        {{- end }}
        {{- end }}
{{- end }}
{{- if eq (toString .Values.dashboard.enabled) "true" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "openstack-cloud-controller-manager.metadata" (list . (printf "%s-dashboard" $name) .Release.Namespace (merge (dict) .Values.dashboard.additionalLabels (dict "grafana_dashboard" "1"))) | nindent 2 }}
data:
  underlay.json: {{ .Files.Get "files/dashboard.json" | quote }}
{{- end }}
{{- end }}
