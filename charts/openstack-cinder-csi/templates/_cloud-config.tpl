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
    {{- /* The driver also reads UTF-16. The settings that the chart needs are ASCII. */ -}}
    {{- $text = get $files $file | trimPrefix "\xff\xfe" | trimPrefix "\xfe\xff" | replace "\x00" "" -}}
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

{{/*
The settings of a cloud.conf that the node plugin reads. The result goes into a ConfigMap, so everything else is left
out: a comment or a key in the wrong section can hold a credential.
*/}}
{{- define "openstack-cinder-csi.nodeSettings" -}}
  {{- $keys := dict "BlockStorage" "node-volume-attach-limit|rescan-on-resize" "Metadata" "search-order|request-timeout" -}}
  {{- $lines := regexReplaceAll "\\x{FEFF}|\\\\\r?\n" (toString .) "" | splitList "\n" -}}
  {{- range $section, $names := $keys -}}
    {{- $inSection := false -}}
    {{- $settings := list -}}
    {{- range $lines -}}
      {{- $line := regexReplaceAll "[#;].*" . "" | trim -}}
      {{- if hasPrefix "[" $line -}}
        {{- $inSection = regexMatch (printf "(?i)^\\[\\s*%s\\s*\\]" $section) $line -}}
      {{- else if and $inSection (regexMatch (printf "(?i)^(%s)\\s*(=|$)" $names) $line) -}}
        {{- $settings = append $settings $line -}}
      {{- end -}}
    {{- end -}}
    {{- with $settings }}{{ printf "[%s]\n%s\n" $section (join "\n" .) }}{{ end -}}
  {{- end -}}
{{- end -}}

{{/*
The cloud.conf of the nodes, or nothing if they share the controller's. It has no settings if the values have none and
the Secret cannot be read. The controller then reports those that the nodes lack.
*/}}
{{- define "openstack-cinder-csi.nodeConfig" -}}
  {{- if not (include "openstack-cinder-csi.nodesShare" .) -}}
    {{- $text := .Values.csi.plugin.nodePlugin.cloudConfig -}}
    {{- /* The nodes of a hosted cluster belong to another release, which cannot read this one's Secret. */ -}}
    {{- if not (or $text .Values.hosted.cluster) }}{{ $text = (include "openstack-cinder-csi.cloudConfig" . | fromJson).text }}{{ end -}}
    {{- printf "# For the node service: no credentials.\n%s" (include "openstack-cinder-csi.nodeSettings" $text) -}}
  {{- end -}}
{{- end -}}

{{/* Notes which configuration the nodes get, and which keys of nodePlugin.cloudConfig they do not get. */}}
{{- define "openstack-cinder-csi.noteNodeConfig" -}}
  {{- $own := .Values.csi.plugin.nodePlugin.cloudConfig -}}
  {{- $note := "" -}}
  {{- if $own -}}
    {{- $copied := include "openstack-cinder-csi.nodeSettings" $own -}}
    {{- $omitted := list -}}
    {{- range regexFindAll "(?m)^[ \t]*[\\w-]+[ \t]*=" (toString $own) -1 -}}
      {{- if not (contains (print "\n" (trim .)) $copied) }}{{ $omitted = append $omitted (trimSuffix "=" . | trim) }}{{ end -}}
    {{- end -}}
    {{- with $omitted }}{{ $note = printf "Nodes do not use these keys of csi.plugin.nodePlugin.cloudConfig, so they are left out: %s." (uniq . | join ", ") }}{{ end -}}
  {{- else if include "openstack-cinder-csi.nodesShare" . -}}
    {{- $note = "Nodes read the controller's cloud.conf. They need no credentials: write its sections [BlockStorage] and [Metadata] into csi.plugin.nodePlugin.cloudConfig." -}}
  {{- else if or .Values.hosted.cluster (not (include "openstack-cinder-csi.cloudConfig" . | fromJson).text) -}}
    {{- $note = "The chart cannot read cloud.conf, so nodes use the default settings. If it sets node-volume-attach-limit, rescan-on-resize, search-order or request-timeout, write its sections [BlockStorage] and [Metadata] into csi.plugin.nodePlugin.cloudConfig." -}}
    {{- if .Values.hosted.cluster }}{{ $note = print $note " Set that value in both releases." }}{{ end -}}
  {{- end -}}
  {{- with $note }}{{ include "openstack-cinder-csi.note" (list $ .) }}{{ end -}}
  {{- if include "openstack-cinder-csi.nodesKeepInjector" . -}}
    {{- include "openstack-cinder-csi.note" (list . "The node pods keep their annotations and their token, so an injector may still give them credentials. They need none: move its annotations to csi.plugin.controllerPlugin.podAnnotations.") -}}
  {{- end -}}
{{- end -}}

{{/*
"true" if an injector may bring cloud.conf to the installed node pods, although they no longer read it. The injector logs
in with the pod's token, and the pods would not start without one.
*/}}
{{- define "openstack-cinder-csi.nodesKeepInjector" -}}
  {{- $hasToken := and .Installed.nodes (dig "spec" "template" "spec" "automountServiceAccountToken" true .Installed.nodes) -}}
  {{- $annotated := or .Values.csi.plugin.nodePlugin.podAnnotations .Values.commonAnnotations -}}
  {{- $ownFile := or (ne (toString .Values.secret.enabled) "true") .Values.secret.path -}}
  {{- if and $hasToken $annotated $ownFile (not (include "openstack-cinder-csi.nodesShare" .)) }}true{{ end -}}
{{- end -}}

{{/*
The volumes, mounts and environment variables of the values that the node plugin gets, as JSON. Unless it shares the
controller's cloud.conf, it gets nothing that can hold a credential. The exception is a volume or a variable that its
extra arguments refer to, because it would not start without that.
*/}}
{{- define "openstack-cinder-csi.nodeExtras" -}}
  {{- $all := set (include "openstack-cinder-csi.files" (list . dict) | fromJson) "env" .Values.csi.plugin.extraEnv -}}
  {{- if include "openstack-cinder-csi.nodesShare" . -}}
    {{- toJson $all -}}
  {{- else -}}
    {{- $args := include "openstack-cinder-csi.args" (list . "nodePlugin" list) -}}
    {{- $needed := list -}}
    {{- range $all.mounts }}{{ if contains (trimSuffix "/" (toString .mountPath)) $args }}{{ $needed = append $needed .name }}{{ end }}{{ end -}}
    {{- $volumes := list -}}
    {{- range $all.volumes -}}
      {{- $confidential := and (or .secret .projected .csi) (not (has .name $needed)) -}}
      {{- if not (or $confidential (has .name (list "cloud-config" "cacert"))) }}{{ $volumes = append $volumes . }}{{ end -}}
    {{- end -}}
    {{- $mounts := list -}}
    {{- range $all.mounts }}{{ if include "openstack-cinder-csi.named" (list $volumes (toString .name)) | fromJson }}{{ $mounts = append $mounts . }}{{ end }}{{ end -}}
    {{- $env := list -}}
    {{- range $all.env -}}
      {{- $confidential := or (hasPrefix "OS_" (toString .name)) (dig "valueFrom" "secretKeyRef" "" .) -}}
      {{- if or (not $confidential) (contains (printf "$(%v)" .name) $args) }}{{ $env = append $env . }}{{ end -}}
    {{- end -}}
    {{- toJson (dict "volumes" $volumes "mounts" $mounts "env" $env) -}}
  {{- end -}}
{{- end -}}
