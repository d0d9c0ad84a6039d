{{/*
What the controller logs in with, as JSON: the token for Keystone and the kubeconfig, each with a volume and a mount
where the values ask for it.
*/}}
{{- define "openstack-cinder-csi.logins" -}}
  {{- $all := dict -}}
  {{- with .Values.serviceAccountToken.audience -}}
    {{- $source := dict "serviceAccountToken" (dict "audience" . "path" "token" "expirationSeconds" 3600) -}}
    {{- $volume := dict "name" "openstack-token" "projected" (dict "sources" (list $source)) -}}
    {{- $_ := set $all "token" (dict "volume" $volume "mount" (dict "name" $volume.name "mountPath" "/var/run/secrets/openstack" "readOnly" true)) -}}
  {{- end -}}
  {{- if eq .Values.hosted.cluster "management" -}}
    {{- $items := list (dict "key" .Values.hosted.kubeconfigKey "path" "kubeconfig") -}}
    {{- $volume := dict "name" "workload-kubeconfig" "secret" (dict "secretName" .Values.hosted.kubeconfigSecret "items" $items) -}}
    {{- $_ := set $all "kubeconfig" (dict "volume" $volume "mount" (dict "name" $volume.name "mountPath" "/etc/workload" "readOnly" true)) -}}
  {{- end -}}
  {{- toJson $all -}}
{{- end -}}
