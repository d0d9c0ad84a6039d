{{/* An empty list stands for an empty map, and the other way round: charts differ in that. */}}
{{- define "openstack-cloud-controller-manager.fill" -}}
  {{- $values := last . -}}
  {{- range $name, $default := first . -}}
    {{- $value := get $values $name -}}
    {{- if or (not (hasKey $values $name)) (kindIs "invalid" $value) -}}
      {{- $_ := set $values $name $default -}}
    {{- else if and (kindIs "map" $default) (kindIs "slice" $value) (not $value) -}}
      {{- $_ := set $values $name dict -}}
    {{- else if and (kindIs "slice" $default) (kindIs "map" $value) (not $value) -}}
      {{- $_ := set $values $name list -}}
    {{- else if and (kindIs "map" $default) (kindIs "map" $value) -}}
      {{- include "openstack-cloud-controller-manager.fill" (list $default $value) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}

{{/*
Writes a line for each value that the chart does not know, beginning with ? where its name is nearly
that of one that it knows. Sections that are empty in values.yaml may hold anything.
Of a library that other charts use, --reuse-values brings the section common.
*/}}
{{- define "openstack-cloud-controller-manager.unknown" -}}
  {{- $defaults := index . 0 -}}
  {{- $path := index . 2 -}}
  {{- range $name, $value := index . 1 -}}
    {{- if hasKey $defaults $name -}}
      {{- $default := index $defaults $name -}}
      {{- if and $default (kindIs "map" $default) (kindIs "map" $value) -}}
        {{- include "openstack-cloud-controller-manager.unknown" (list $default $value (printf "%s%s." $path $name)) -}}
      {{- end -}}
    {{- else if not (has $name (list "global" "common")) -}}
      {{- $meant := "" -}}
      {{- range $known := keys $defaults | sortAlpha -}}
        {{- range include "openstack-cloud-controller-manager.misspelt" $known | splitList " " -}}
          {{- if has . (include "openstack-cloud-controller-manager.misspelt" $name | splitList " ") -}}
            {{- $meant = $known -}}
          {{- end -}}
        {{- end -}}
      {{- end -}}
      {{- if $meant -}}
        {{- printf "?%s%s is not a value of this chart. Did you mean %s%s?\n" $path $name $path $meant -}}
      {{- else -}}
        {{- printf "%s%s is not a value of this chart, and has no effect.\n" $path $name -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}

{{/*
Notes the values that the chart does not know. A misspelt one stops only a first installation: anywhere
else the values may be those of working pods, whose chart ignored it.
*/}}
{{- define "openstack-cloud-controller-manager.noteUnknown" -}}
  {{- $unknown := include "openstack-cloud-controller-manager.unknown" (list (.Files.Get "files/values.yaml" | fromYaml) .Values "") -}}
  {{- if and .Release.IsInstall (not .Installed.blind) (not .Installed.workload) -}}
    {{- with regexFindAll "(?m)^\\?.*$" $unknown -1 }}{{ fail (join "\n" . | replace "\n?" "\n" | trimPrefix "?" | printf "\n%s") }}{{ end -}}
  {{- end -}}
  {{- range splitList "\n" $unknown | compact }}{{ include "openstack-cloud-controller-manager.note" (list $ (trimPrefix "?" .)) }}{{ end -}}
{{- end -}}

{{/*
A name in small letters, and without each of its letters in turn: two names that have one of these in
common differ by a letter or two.
*/}}
{{- define "openstack-cloud-controller-manager.misspelt" -}}
  {{- $name := lower . | replace "-" "" | replace "_" "" -}}
  {{- $name -}}
  {{- range $i := until (len $name) }} {{ substr 0 $i $name }}{{ substr (int (add1 $i)) -1 $name }}{{ end -}}
{{- end -}}

{{/*
The arguments of an extraArgs, as a JSON list: from a text of list items, which is a template, or from a list.
*/}}
{{- define "openstack-cloud-controller-manager.extraArgs" -}}
  {{- $root := index . 0 -}}
  {{- $name := index . 1 -}}
  {{- $value := index . 2 -}}
  {{- $args := list -}}
  {{- if kindIs "string" $value -}}
    {{- $text := regexReplaceAll "^\\s*\n" (tpl $value $root) "" -}}
    {{- /* Quotes keep the spelling of an item that looks like a number. */ -}}
    {{- $quoted := regexReplaceAll "(?m)^( *- +)([-+]?[.0-9][-+.\\w]*)( +#.*| *)$" $text "${1}\"${2}\"" -}}
    {{- $items := get (printf "items:\n%s" $quoted | fromYaml) "items" -}}
    {{- if kindIs "slice" $items -}}
      {{- $value = $items -}}
    {{- else if hasPrefix "--" (trim $text) -}}
      {{- $value = regexSplit "\\s*\n\\s*" (trim $text) -1 -}}
    {{- else if trim $text -}}
      {{- fail (printf "%s is not a list of arguments, such as \"- --v=4\": %s" $name $text) -}}
    {{- end -}}
  {{- end -}}
  {{- if kindIs "slice" $value -}}
    {{- range $value -}}
      {{- if or (kindIs "map" .) (kindIs "slice" .) -}}
        {{- fail (printf "%s has an item that is not a string: put it in quotes: %s" $name (toJson .)) -}}
      {{- end -}}
      {{- $text := include "openstack-cloud-controller-manager.digits" . -}}
      {{- if or (regexMatch "[0-9][.e]" $text) (has (last $args) (list "--cluster" "--cluster-name")) -}}
        {{- $text = include "openstack-cloud-controller-manager.text" (list $root . (printf "%s[%d]" $name (len $args)) false) -}}
      {{- end -}}
      {{- $args = append $args (tpl $text $root) -}}
    {{- end -}}
  {{- end -}}
  {{- toJson $args -}}
{{- end -}}

{{/* Two lists as one, as JSON: of two items with the same key the second one stays. */}}
{{- define "openstack-cloud-controller-manager.join" -}}
  {{- $key := index . 2 -}}
  {{- $second := index . 1 | default list -}}
  {{- $taken := list -}}
  {{- range $second }}{{ $taken = append $taken (get . $key) }}{{ end -}}
  {{- $all := list -}}
  {{- range index . 0 }}{{ if not (has (get . $key) $taken) }}{{ $all = append $all . }}{{ end }}{{ end -}}
  {{- toJson (concat $all $second) -}}
{{- end -}}

{{/*
The security context of a container as JSON, from its defaults, the value, the context of its pod, and the value for that.
The value is merged into the defaults, as Helm does for a chart that has them in values.yaml, and null removes a field.
*/}}
{{- define "openstack-cloud-controller-manager.securityContext" -}}
  {{- $context := deepCopy (first .) -}}
  {{- $given := index . 1 | default dict -}}
  {{- $pod := index . 2 -}}
  {{- $user := get (last . | default dict) "runAsUser" -}}
  {{- if hasKey $given "runAsUser" }}{{ $user = $given.runAsUser }}{{ end -}}
  {{- if not $pod.seccompProfile }}{{ $_ := set $context "seccompProfile" (dict "type" "RuntimeDefault") }}{{ end -}}
  {{- if and (int64 $user) (not (hasKey $pod "runAsNonRoot")) }}{{ $_ := set $context "runAsNonRoot" true }}{{ end -}}
  {{- /* Root is chosen to read files of the host, which may belong to another user. */ -}}
  {{- if and $given (not $given.capabilities) (eq (toString $user) "0") }}{{ $_ := set $context.capabilities "add" (list "DAC_OVERRIDE") }}{{ end -}}
  {{- /* The API server refuses these privileges together with allowPrivilegeEscalation=false. */ -}}
  {{- if or $given.privileged (contains "SYS_ADMIN" (toJson ($given.capabilities | default dict).add)) }}{{ $context = dict }}{{ end -}}
  {{- range $name, $value := $given -}}
    {{- if kindIs "invalid" $value -}}
      {{- $_ := unset $context $name -}}
    {{- else if and (eq $name "capabilities") $context.capabilities -}}
      {{- range $list, $items := $value }}{{ $_ := set $context.capabilities $list $items }}{{ end -}}
    {{- else -}}
      {{- $_ := set $context $name $value -}}
    {{- end -}}
  {{- end -}}
  {{- toJson $context -}}
{{- end -}}
