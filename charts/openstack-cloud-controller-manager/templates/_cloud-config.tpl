{{/*
cloud.conf: the text of the values, or their sections. Nothing when there are neither: then the Secret's
content is somebody else's.
*/}}
{{- define "openstack-cloud-controller-manager.cloudConfig" -}}
  {{- if .Values.cloudConfigContents -}}
    {{- .Values.cloudConfigContents -}}
  {{- else -}}
    {{- $sections := dict "global" "Global" "networking" "Networking" "loadBalancer" "LoadBalancer" "blockStorage" "BlockStorage" "metadata" "Metadata" "route" "Route" -}}
    {{- range $name := list "global" "networking" "loadBalancer" "blockStorage" "metadata" "route" -}}
      {{- with index $.Values.cloudConfig $name -}}
        {{- printf "[%s]\n" (get $sections $name) -}}
        {{- include "openstack-cloud-controller-manager.keys" (list $ $name .) -}}
      {{- end -}}
    {{- end -}}
    {{- range $name, $keys := .Values.cloudConfig.loadBalancerClass | default dict -}}
      {{- printf "[LoadBalancerClass %q]\n" $name -}}
      {{- include "openstack-cloud-controller-manager.keys" (list $ (print "loadBalancerClass." $name) $keys) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}

{{/* A line for each key, with a list one for each item. Quotes keep the text of any value. */}}
{{- define "openstack-cloud-controller-manager.keys" -}}
  {{- $root := index . 0 -}}
  {{- $installed := splitList "\n" $root.Installed.cloudConfig -}}
  {{- range $key, $value := index . 2 -}}
    {{- $path := printf "cloudConfig.%s.%s" (index $ 1) $key -}}
    {{- $secret := regexMatch "(?i)(password|secret|token)$" $key -}}
    {{- $isText := or $secret (regexMatch "(?i)([-_](id|file|ref|zone|subnet|selector|suffix)|(user|[-_])name|region|cloud|tags|auth-type|identity-provider|protocol|openid-scope)$" $key) -}}
    {{- range ternary $value (list $value) (kindIs "slice" $value) -}}
      {{- if kindIs "map" . -}}
        {{- include "openstack-cloud-controller-manager.note" (list $root (printf "%s is a section, not a key of cloud.conf, and has no effect." $path)) -}}
      {{- else if not (kindIs "invalid" .) -}}
        {{- $text := include "openstack-cloud-controller-manager.digits" . -}}
        {{- if $isText }}{{ $text = include "openstack-cloud-controller-manager.text" (list $root . $path $secret) }}{{ end -}}
        {{- /* The first charts added no quotes, so values for them have their own. */ -}}
        {{- if and (hasPrefix "\"" $text) (has (printf "%s = %s" $key $text) $installed) -}}
          {{- printf "%s = %s\n" $key $text -}}
        {{- else -}}
          {{- printf "%s = \"%s\"\n" $key ($text | replace "\\" "\\\\" | replace "\"" "\\\"" | replace "\n" "\\n" | replace "\t" "\\t") -}}
        {{- end -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
