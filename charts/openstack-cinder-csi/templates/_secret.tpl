{{/*
Decides about the Secret, from the root, its name, the files that the values have for it and whether they
ask for it. Helm deletes what the previous revision had and this one has not, so a Secret of the release
stays in it. Sets .Installed.secret:

  name    its name
  render  it is an object of the release
  write   the files of the values that are written
  live    the files that it has in the cluster
  keep    its content is not from the values, so it outlives the release
*/}}
{{- define "openstack-cinder-csi.planSecret" -}}
  {{- $root := index . 0 -}}
  {{- $name := index . 1 -}}
  {{- $files := index . 2 -}}
  {{- $secret := lookup "v1" "Secret" $root.Release.Namespace $name -}}
  {{- $live := dict -}}
  {{- range $file, $content := $secret.data }}{{ $_ := set $live $file (b64dec $content) }}{{ end -}}
  {{- $protect := printf "kubectl -n %s annotate secret %s helm.sh/resource-policy=keep" $root.Release.Namespace $name -}}
  {{- $write := dict -}}
  {{- range $file, $text := $files -}}
    {{- if not (and $root.Release.IsUpgrade (hasKey $live $file) (include "openstack-cinder-csi.byHand" (list $secret $file))) -}}
      {{- $_ := set $write $file $text -}}
    {{- else if include "openstack-cinder-csi.lacks" (list (get $live $file) $text) -}}
      {{- fail (printf "\n\n%s in the Secret %s was not written by Helm, and the values have other settings. To keep it, run \"%s\" and set secret.create=false. To replace it, delete the Secret and upgrade again.\n" $file $name $protect) -}}
    {{- else if include "openstack-cinder-csi.lacks" (list $text (get $live $file)) -}}
      {{- include "openstack-cinder-csi.note" (list $root (printf "WARNING: %s in the Secret %s was changed outside Helm, and has settings that the values lack. They stay in effect. To remove them, update the Secret with kubectl: see docs/how-to/change-cloud-conf.md." $file $name)) -}}
    {{- end -}}
  {{- end -}}
  {{- $workload := $root.Installed.workload -}}
  {{- $ours := and $secret (or (include "openstack-cinder-csi.owns" (list $root $secret)) (eq (dig "metadata" "annotations" "underlay/secret" "" $workload) $name)) -}}
  {{- /* The other chart created it, even without content. kubectl replace and create leave it without Helm's marks. */ -}}
  {{- if and $secret (not $ours) (not $files) (index . 3) $root.Installed.other $root.Release.IsUpgrade -}}
    {{- $ours = ne (dig "metadata" "annotations" "helm.sh/resource-policy" "" $secret) "keep" -}}
    {{- if and $ours (lt $secret.metadata.creationTimestamp $workload.metadata.creationTimestamp) -}}
      {{- fail (printf "\n\nThe Secret %s is older than the pods and not marked as Helm's, but secret.create is true. Run \"%s\" and set secret.create=false.\n" $name $protect) -}}
    {{- end -}}
  {{- end -}}
  {{- $keep := or (lt (len $write) (len $files)) (and $ours (not $files)) | empty | not -}}
  {{- if $keep -}}
    {{- include "openstack-cinder-csi.note" (list $root (printf "The Secret %s keeps its content, which is not from the values, and stays after helm uninstall. Save it before a helm rollback: that writes the content of the earlier revision." $name)) -}}
  {{- end -}}
  {{- $_ := set $root.Installed "secret" (dict "name" $name "render" (or $keep (not (empty $files))) "write" $write "live" $live "keep" $keep) -}}
{{- end -}}

{{/* "true" if the second text has a setting that the first one lacks. */}}
{{- define "openstack-cinder-csi.lacks" -}}
  {{- $has := include "openstack-cinder-csi.settings" (first .) | splitList "\n" -}}
  {{- range include "openstack-cinder-csi.settings" (last .) | splitList "\n" }}{{ if not (has . $has) }}true{{ end }}{{ end -}}
{{- end -}}

{{/* The lines of a cloud.conf, each with its section, without comments and the quotes around values. */}}
{{- define "openstack-cinder-csi.settings" -}}
  {{- $section := "" -}}
  {{- range splitList "\n" . -}}
    {{- $line := trim . -}}
    {{- if hasPrefix "[" $line -}}
      {{- $section = lower $line -}}
    {{- else if regexMatch "^[^#;]" $line -}}
      {{- printf "%s%s\n" $section (regexReplaceAll "^([^=]*?)\\s*=\\s*\"?(.*?)\"?$" $line "${1}=${2}") -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
