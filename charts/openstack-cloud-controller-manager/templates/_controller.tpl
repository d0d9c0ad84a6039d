{{- define "openstack-cloud-controller-manager.name" -}}
  {{- .Values.nameOverride | default .Chart.Name | toString | trunc 63 | trimSuffix "-" -}}
{{- end -}}

{{/* The selector of the DaemonSet, which cannot be changed. */}}
{{- define "openstack-cloud-controller-manager.selector" -}}
component: controllermanager
app: {{ include "openstack-cloud-controller-manager.name" . | quote }}
release: {{ quote .Release.Name }}
{{- end -}}

{{/* metadata of an object: its name, additional labels, and whether it has a namespace. */}}
{{- define "openstack-cloud-controller-manager.metadata" -}}
  {{- $root := index . 0 -}}
  {{- $labels := include "openstack-cloud-controller-manager.selector" $root | fromYaml -}}
  {{- $_ := set $labels "app.kubernetes.io/name" (include "openstack-cloud-controller-manager.name" $root) -}}
  {{- $_ = set $labels "app.kubernetes.io/instance" $root.Release.Name -}}
  {{- $_ = set $labels "app.kubernetes.io/managed-by" $root.Release.Service -}}
  {{- $_ = set $labels "helm.sh/chart" (include "openstack-cloud-controller-manager.chart" $root) -}}
name: {{ index . 1 | quote }}
{{- with index . 2 }}
namespace: {{ . | quote }}
{{- end }}
labels:
  {{- toYaml (merge (dict) (index . 3 | default dict) $labels) | nindent 2 }}
{{- with $root.Values.commonAnnotations }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{- define "openstack-cloud-controller-manager.chart" -}}
  {{- printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | trunc 63 | trimSuffix "-" -}}
{{- end -}}

{{/* The arguments, as a JSON list. If one is given twice, the last one wins. */}}
{{- define "openstack-cloud-controller-manager.args" -}}
  {{- $args := list "--cloud-config=$(CLOUD_CONFIG)" "--cluster-name=$(CLUSTER_NAME)" -}}
  {{- with .Values.cluster.cidr }}{{ $args = concat $args (list (printf "--cluster-cidr=%s" .) "--configure-cloud-routes=true") }}{{ end -}}
  {{- with .Values.cluster.allowCIDR }}{{ $args = append $args (printf "--allow-cluster-cidr=%s" .) }}{{ end -}}
  {{- if eq .Values.hosted.cluster "management" -}}
    {{- range list "kubeconfig" "authentication-kubeconfig" "authorization-kubeconfig" }}{{ $args = append $args (printf "--%s=/etc/workload/kubeconfig" .) }}{{ end -}}
  {{- end -}}
  {{- with .Values.enabledControllers }}{{ $args = append $args (printf "--controllers=%s" (join "," .)) }}{{ end -}}
  {{- /* The kubelet reaches a pod with a network of its own only at the pod's address. */ -}}
  {{- $reached := or (eq (toString .Values.serviceMonitor.enabled) "true") (ne (toString .Values.hostNetwork) "true") -}}
  {{- $args = append $args (printf "--bind-address=%s" (ternary "0.0.0.0" "127.0.0.1" $reached)) -}}
  {{- if and (eq (toString .Values.serviceMonitor.enabled) "true") (eq (toString .Values.serviceMonitor.anonymous) "true") -}}
    {{- $args = append $args "--authorization-always-allow-paths=/healthz,/readyz,/livez,/metrics" -}}
  {{- end -}}
  {{- if ne .Values.cloudCheckAddress (.Files.Get "files/values.yaml" | fromYaml).cloudCheckAddress -}}
    {{- $args = append $args (printf "--cloud-check-bind-address=%s" .Values.cloudCheckAddress) -}}
  {{- end -}}
  {{- $args = append $args (printf "--v=%v" .Values.logVerbosityLevel) -}}
  {{- $own := include "openstack-cloud-controller-manager.extraArgs" (list . "controllerExtraArgs" .Values.controllerExtraArgs) | fromJsonArray -}}
  {{- /* Arguments written for another image may start with the name of its program. */ -}}
  {{- $previous := "" -}}
  {{- range $own -}}
    {{- if or (hasPrefix "-" .) (regexMatch "^-[^=]+$" $previous) }}{{ $args = append $args . }}{{ end -}}
    {{- $previous = . -}}
  {{- end -}}
  {{- toJson $args -}}
{{- end -}}

{{/* "true" if the arguments let clients read /metrics without a token. Repetitions of the flag add up. */}}
{{- define "openstack-cloud-controller-manager.metricsAreOpen" -}}
  {{- $args := include "openstack-cloud-controller-manager.args" . | fromJsonArray | join "\n" -}}
  {{- if regexMatch "(?m)^--authorization-always-allow-paths[=\n](.*,)?/metrics(,|$)" $args }}true{{ end -}}
{{- end -}}

{{/* The value that the last of the arguments of a name has. */}}
{{- define "openstack-cloud-controller-manager.arg" -}}
  {{- $name := printf "--%s=" (last .) -}}
  {{- $value := "" -}}
  {{- $previous := "" -}}
  {{- range first . -}}
    {{- if or (hasPrefix $name .) (eq (print $previous "=") $name) }}{{ $value = trimPrefix $name . }}{{ end -}}
    {{- $previous = . -}}
  {{- end -}}
  {{- $value -}}
{{- end -}}

{{/*
The heap's limit, somewhat below that of the container: the heap shrinks in time, and not by being killed.
Nothing for a quantity of another form.
*/}}
{{- define "openstack-cloud-controller-manager.heap" -}}
  {{- $limit := toString . -}}
  {{- $mebibytes := regexFind "^[0-9]+" $limit | default "0" | int64 -}}
  {{- if regexMatch "^[0-9]+Gi$" $limit }}{{ $mebibytes = mul $mebibytes 1024 }}{{ end -}}
  {{- if regexMatch "^[0-9]+G$" $limit }}{{ $mebibytes = mul $mebibytes 953 }}{{ end -}}
  {{- if regexMatch "^[0-9]+M$" $limit }}{{ $mebibytes = div (mul $mebibytes 953) 1000 }}{{ end -}}
  {{- if regexMatch "^[0-9]+[GM]i?$" $limit }}{{ div (mul $mebibytes 900) 1024 }}MiB{{ end -}}
{{- end -}}
