{{/*
Checks the values for a release in one of two clusters, from the root and the credentials that the values have.
The other defaults of a management cluster are in the template "hostedDefaults".
*/}}
{{- define "openstack-cinder-csi.planHosted" -}}
  {{- $root := first . -}}
  {{- $hosted := $root.Values.hosted -}}
  {{- if eq $hosted.cluster "management" -}}
    {{- if not $hosted.kubeconfigSecret }}{{ fail "hosted.cluster=management needs hosted.kubeconfigSecret: the Secret with a kubeconfig for the workload cluster." }}{{ end -}}
  {{- else if eq $hosted.cluster "workload" -}}
    {{- if last . }}{{ fail "hosted.cluster=workload takes no cloud.conf: Helm would store these values in the workload cluster. Give it only to the release in the management cluster." }}{{ end -}}
    {{- /* The record of these values is on the workload that this upgrade removes. */ -}}
    {{- with $root.Installed.kept }}{{ fail (printf "The release keeps values of its earlier chart: %s. Write those that you need into your values, and set keepInstalled=false." (keys . | sortAlpha | join ", ")) }}{{ end -}}
    {{- $_ := set $root.Values.secret "enabled" false -}}
    {{- $_ = set $root.Values.secret "create" false -}}
  {{- else if $hosted.kubeconfigSecret -}}
    {{- fail "hosted.kubeconfigSecret needs hosted.cluster: management or workload." -}}
  {{- end -}}
  {{- include "openstack-cinder-csi.hostedDefaults" $root -}}
{{- end -}}

{{/* Replaces the values that have their default, from the defaults, the values and the replacements. */}}
{{- define "openstack-cinder-csi.replaceDefaults" -}}
  {{- $values := index . 1 -}}
  {{- range $name, $value := last . -}}
    {{- if eq (toJson (get $values $name)) (toJson (get (first $) $name)) }}{{ $_ := set $values $name $value }}{{ end -}}
  {{- end -}}
{{- end -}}
