{{/*
The text of a value that is meant as text, from the root, the value, its path, and whether it is a secret.

--set gives integers, which are exact. Of a values file Helm passes on floats and truth values, and their
spelling is lost: 0123 is 83, 1.10 is 1.1, and no is false. Most are what was written, so they get a note.
Two are refused: a number with more digits than a float holds, and a truth value as region, which was NO or ON.
*/}}
{{- define "openstack-cloud-controller-manager.text" -}}
  {{- $root := index . 0 -}}
  {{- $value := index . 1 -}}
  {{- $path := index . 2 -}}
  {{- $secret := index . 3 -}}
  {{- $text := include "openstack-cloud-controller-manager.digits" $value -}}
  {{- $isBool := kindIs "bool" $value -}}
  {{- if or $isBool (kindIs "float64" $value) -}}
    {{- $kind := ternary "a truth value" "a number" $isBool -}}
    {{- if or (contains "e+" $text) (and $isBool (eq $path "cloudConfig.global.region")) -}}
      {{- fail (printf "\n\nYAML reads %s as %s, which can change it: put it in quotes, or use --set-string.\n" $path $kind) -}}
    {{- end -}}
    {{- $lost := "a leading zero" -}}
    {{- if contains "." $text }}{{ $lost = "a leading zero or a trailing one" }}{{ end -}}
    {{- if $isBool }}{{ $lost = "a spelling such as yes or off" }}{{ end -}}
    {{- include "openstack-cloud-controller-manager.note" (list $root (printf "YAML reads %s as %s, so %s may be lost: put it in quotes." $path (ternary $kind $text $secret) $lost)) -}}
    {{- $isCluster := has $path (list "cluster.name" "clusterID") -}}
    {{- if and $isCluster $root.Installed.blind (ne $text (toString $value)) -}}
      {{- include "openstack-cloud-controller-manager.note" (list $root (printf "Earlier charts wrote %s as %q. A cluster that runs with that name has to keep it." $path (toString $value))) -}}
    {{- end -}}
  {{- end -}}
  {{- $text -}}
{{- end -}}

{{/* A value as text. A whole number has no exponent below 2^53, where a float holds all its digits. */}}
{{- define "openstack-cloud-controller-manager.digits" -}}
  {{- if kindIs "float64" . -}}
    {{- and (eq . (floor .)) (lt . 9007199254740992.0) (gt . -9007199254740992.0) | ternary (printf "%.0f" .) (toString .) -}}
  {{- else -}}
    {{- toString . -}}
  {{- end -}}
{{- end -}}

{{/*
Turns the values that are meant as text into strings, in place, from the root, a section, its path and its
defaults. They are known by their names.
*/}}
{{- define "openstack-cloud-controller-manager.strings" -}}
  {{- $root := index . 0 -}}
  {{- $section := index . 1 -}}
  {{- range $name, $default := index . 3 -}}
    {{- $value := get $section $name -}}
    {{- $path := print (index $ 2) $name -}}
    {{- if and (kindIs "map" $value) (regexMatch "(Labels|Annotations|nodeSelector|^data|^parameters)$" $name) -}}
      {{- range $key, $item := $value -}}
        {{- if and (eq $name "nodeSelector") (kindIs "bool" $item) -}}
          {{- /* Labels of nodes say true, not yes. */ -}}
          {{- $_ := set $value $key (toString $item) -}}
        {{- else if not (kindIs "invalid" $item) -}}
          {{- $_ := set $value $key (include "openstack-cloud-controller-manager.text" (list $root $item (print $path "." $key) (eq $name "data"))) -}}
        {{- end -}}
      {{- end -}}
    {{- else if and (kindIs "slice" $value) (has $name (list "extraEnv" "tolerations")) -}}
      {{- range $i, $item := $value -}}
        {{- if and (kindIs "map" $item) (not (kindIs "invalid" $item.value)) -}}
          {{- $_ := set $item "value" (include "openstack-cloud-controller-manager.text" (list $root $item.value (printf "%s[%d].value" $path $i) (eq $name "extraEnv"))) -}}
        {{- end -}}
      {{- end -}}
    {{- else if regexMatch "^(tag|name|clusterID|nameOverride|priorityClassName|serviceAccountName|clusterRoleName)$" $name -}}
      {{- if not (kindIs "invalid" $value) -}}
        {{- $_ := set $section $name (include "openstack-cloud-controller-manager.text" (list $root $value $path false)) -}}
      {{- end -}}
    {{- else if and (kindIs "map" $default) (kindIs "map" $value) -}}
      {{- include "openstack-cloud-controller-manager.strings" (list $root $value (print $path ".") $default) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
