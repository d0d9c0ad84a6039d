{{/*
The text of a value that is meant as text, from the root, the value, its path, the key under which the
installed objects would have it, and whether it is a secret.

--set gives integers, which are exact. Of a values file Helm passes on floats, and their spelling is lost:
0123 is 83, 1e5 is 100000, 1.10 is 1.1, and long numbers are rounded. So a float is refused, unless the
installed release has that text already, or it looks like an ID: 7 to 15 digits that no exponent gives.
So is a truth value, which may have been no or on.
*/}}
{{- define "openstack-cloud-controller-manager.text" -}}
  {{- $root := index . 0 -}}
  {{- $value := index . 1 -}}
  {{- $text := include "openstack-cloud-controller-manager.digits" $value -}}
  {{- if or (kindIs "float64" $value) (kindIs "bool" $value) -}}
    {{- $kind := kindIs "bool" $value | ternary "a truth value" "a number" -}}
    {{- $secret := index . 4 -}}
    {{- $installed := regexMatch (printf "(?m)%s\"?\\s*[=:,]\\s*\"?%s(\"|$)" (regexQuoteMeta (index . 3)) (regexQuoteMeta $text)) $root.Installed.text -}}
    {{- $id := and (not $secret) (regexMatch "^[0-9]{6,14}[1-9]$" $text) -}}
    {{- if or (contains "e+" $text) (not (or $installed $id)) -}}
      {{- fail (printf "\n\nYAML reads %s as %s, which can change it: put it in quotes, or use --set-string.\n" (index . 2) $kind) -}}
    {{- end -}}
    {{- include "openstack-cloud-controller-manager.note" (list $root (printf "YAML reads %s as %s, which may not be what was written: put it in quotes." (index . 2) (ternary $kind $text $secret))) -}}
  {{- end -}}
  {{- $text -}}
{{- end -}}

{{/* A value as text. A whole number has no exponent, as long as a float holds all its digits. */}}
{{- define "openstack-cloud-controller-manager.digits" -}}
  {{- if kindIs "float64" . -}}
    {{- and (eq . (floor .)) (lt . 1e15) (gt . -1e15) | ternary (printf "%.0f" .) (toString .) -}}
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
    {{- if and (kindIs "map" $value) (regexMatch "(Labels|Annotations|nodeSelector|^data)$" $name) -}}
      {{- range $key, $item := $value -}}
        {{- if and (eq $name "nodeSelector") (kindIs "bool" $item) -}}
          {{- /* Labels of nodes say true, not yes. */ -}}
          {{- $_ := set $value $key (toString $item) -}}
        {{- else if not (kindIs "invalid" $item) -}}
          {{- $_ := set $value $key (include "openstack-cloud-controller-manager.text" (list $root $item (print $path "." $key) $key (eq $name "data"))) -}}
        {{- end -}}
      {{- end -}}
    {{- else if and (kindIs "slice" $value) (has $name (list "extraEnv" "tolerations")) -}}
      {{- range $i, $item := $value -}}
        {{- if and (kindIs "map" $item) (not (kindIs "invalid" $item.value)) -}}
          {{- $_ := set $item "value" (include "openstack-cloud-controller-manager.text" (list $root $item.value (printf "%s[%d].value" $path $i) "value" (eq $name "extraEnv"))) -}}
        {{- end -}}
      {{- end -}}
    {{- else if regexMatch "^(tag|name|clusterID|nameOverride|priorityClassName|serviceAccountName|clusterRoleName)$" $name -}}
      {{- if not (kindIs "invalid" $value) -}}
        {{- $keys := dict "tag" $section.repository "nameOverride" "app" "clusterID" "value" "name" (eq $path "secret.name" | ternary "secretName" "value") -}}
        {{- $_ := set $section $name (include "openstack-cloud-controller-manager.text" (list $root $value $path (get $keys $name | default $name) false)) -}}
      {{- end -}}
    {{- else if and (kindIs "map" $default) (kindIs "map" $value) -}}
      {{- include "openstack-cloud-controller-manager.strings" (list $root $value (print $path ".") $default) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
