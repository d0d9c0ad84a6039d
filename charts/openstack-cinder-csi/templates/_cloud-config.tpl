{{/*
What is known of the controller's cloud.conf, as JSON: its file, its path, and its text where that can be
read: in the values, or in the Secret that the cluster has.
helm template and Argo CD cannot see the cluster.
*/}}
{{- define "openstack-cinder-csi.cloudConfig" -}}
  {{- $secret := .Values.secret -}}
  {{- $file := $secret.filename -}}
  {{- $text := "" -}}
  {{- if eq (toString $secret.enabled) "true" -}}
    {{- /* Some values set a path below /etc/kubernetes. A Secret has no folders. */ -}}
    {{- $file = base $file -}}
    {{- $files := merge (dict) .Installed.secret.write .Installed.secret.live -}}
    {{- /* Charts before 2.2 asked for cloud-config, whatever the values said. */ -}}
    {{- if not (hasKey $files $file) -}}
      {{- if hasKey $files "cloud-config" }}{{ $file = "cloud-config" }}{{ else if eq (len $files) 1 }}{{ $file = keys $files | first }}{{ end -}}
    {{- end -}}
    {{- $text = get $files $file -}}
  {{- end -}}
  {{- dict "file" $file "path" ($secret.path | default (print "/etc/config/" $file)) "text" $text | toJson -}}
{{- end -}}

{{- define "openstack-cinder-csi.secretName" -}}
  {{- .Values.secret.name | default "cloud-config" -}}
{{- end -}}

{{/* The folder of the host that has cloud.conf: charts before 2.33 used a different one. */}}
{{- define "openstack-cinder-csi.hostPath" -}}
  {{- $path := "/etc/config" -}}
  {{- range dig "spec" "template" "spec" "volumes" list .Installed.workload -}}
    {{- if eq .name "cloud-config" }}{{ $path = dig "hostPath" "path" $path . }}{{ end -}}
  {{- end -}}
  {{- .Values.secret.hostPath | default $path -}}
{{- end -}}

{{/*
The volumes and mounts of a driver that reads the controller's cloud.conf, as JSON, from the root and the
pod's security context. The file is at /etc/config. Charts before 2.33 had it at /etc/kubernetes, which a
ca-file in it may name. It is not there where the values mount something below: no runtime can make a
folder in a volume that is read-only.
*/}}
{{- define "openstack-cinder-csi.files" -}}
  {{- $root := first . -}}
  {{- $plugin := $root.Values.csi.plugin -}}
  {{- $below := false -}}
  {{- range $plugin.volumeMounts }}{{ if hasPrefix "/etc/kubernetes/" (toString .mountPath) }}{{ $below = true }}{{ end }}{{ end -}}
  {{- $volumes := list -}}
  {{- $paths := list -}}
  {{- if eq (toString $root.Values.secret.enabled) "true" -}}
    {{- $source := dict "secretName" (include "openstack-cinder-csi.secretName" $root) -}}
    {{- if (last .).fsGroup }}{{ $_ := set $source "defaultMode" 288 }}{{ end -}}
    {{- $volumes = list (dict "name" "cloud-config" "secret" $source) -}}
    {{- $paths = list "/etc/config" (ternary "" "/etc/kubernetes" $below) -}}
  {{- else if eq (toString $root.Values.secret.hostMount) "true" -}}
    {{- $path := include "openstack-cinder-csi.hostPath" $root -}}
    {{- $volumes = list (dict "name" "cloud-config" "hostPath" (dict "path" $path)) -}}
    {{- $paths = list "/etc/config" (and (eq $path "/etc/kubernetes") (not $below) | ternary $path "") -}}
  {{- end -}}
  {{- $volumes = include "openstack-cinder-csi.join" (list $volumes $plugin.volumes "name") | fromJsonArray -}}
  {{- $own := list }}{{ range compact $paths }}{{ $own = append $own (dict "name" "cloud-config" "mountPath" . "readOnly" true) }}{{ end -}}
  {{- $mounts := list -}}
  {{- range include "openstack-cinder-csi.join" (list $own $plugin.volumeMounts "mountPath") | fromJsonArray -}}
    {{- if include "openstack-cinder-csi.named" (list $volumes (toString .name)) | fromJson }}{{ $mounts = append $mounts . }}{{ end -}}
  {{- end -}}
  {{- toJson (dict "volumes" $volumes "mounts" $mounts) -}}
{{- end -}}

{{/*
"true" if the controller needs root: a file on the host may be readable only by root. That is cloud.conf
itself, or a file that it names and that the installed controller reads as root.
*/}}
{{- define "openstack-cinder-csi.needsRoot" -}}
  {{- if and (ne (toString .Values.secret.enabled) "true") (eq (toString .Values.secret.hostMount) "true") -}}
    true
  {{- else if and .Installed.workload (not (dig "spec" "template" "spec" "securityContext" "runAsUser" 0 .Installed.workload)) -}}
    {{- $text := (include "openstack-cinder-csi.cloudConfig" . | fromJson).text -}}
    {{- range .Values.csi.plugin.volumeMounts -}}
      {{- $volume := include "openstack-cinder-csi.named" (list $.Values.csi.plugin.volumes (toString .name)) | fromJson -}}
      {{- if and $volume.hostPath (or (not $text) (contains (toString .mountPath) $text)) }}true{{ end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}

{{/* "true" if the nodes read the same file as the controller. */}}
{{- define "openstack-cinder-csi.nodesShare" -}}
  {{- with .Values.csi.plugin.nodePlugin }}{{ if and (eq (toString .sharedCloudConfig) "true") (not .cloudConfig) }}true{{ end }}{{ end -}}
{{- end -}}

{{/* The sections of a cloud.conf that are for nodes. None of them has credentials. */}}
{{- define "openstack-cinder-csi.nodeSections" -}}
  {{- $wanted := false -}}
  {{- range splitList "\n" . -}}
    {{- if regexMatch "^\\s*\\[" . }}{{ $wanted = regexMatch "(?i)^\\s*\\[\\s*(BlockStorage|Metadata)\\s*\\]" . }}{{ end -}}
    {{- if $wanted }}{{ printf "%s\n" . }}{{ end -}}
  {{- end -}}
{{- end -}}

{{/*
The configuration of the nodes, where one is known. Without it they mount the controller's Secret, so that
a limit of volumes in there still counts.
*/}}
{{- define "openstack-cinder-csi.nodeConfig" -}}
  {{- $text := (include "openstack-cinder-csi.cloudConfig" . | fromJson).text -}}
  {{- if .Values.csi.plugin.nodePlugin.cloudConfig -}}
    {{- .Values.csi.plugin.nodePlugin.cloudConfig -}}
  {{- else if and (not (include "openstack-cinder-csi.nodesShare" .)) (or $text (ne (toString .Values.secret.enabled) "true")) -}}
    {{- printf "# For the node service: no credentials.\n%s" (include "openstack-cinder-csi.nodeSections" $text) | trim -}}
  {{- end -}}
{{- end -}}
