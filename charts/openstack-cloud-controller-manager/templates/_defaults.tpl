{{/*
Completes the values in place and looks at the cluster, once. Every template begins with it: with
--reuse-values Helm brings the values of the installed release and nothing of this chart's values.yaml.
*/}}
{{- define "openstack-cloud-controller-manager.defaults" -}}
  {{- if not (hasKey . "Installed") -}}
    {{- $program := "openstack-cloud-controller-manager" -}}
    {{- $defaults := .Files.Get "files/values.yaml" | fromYaml -}}
    {{- $reused := not (hasKey .Values "keepInstalled") -}}
    {{- /* null, which Helm leaves out, and the empty list of the first charts ask for no labels of nodes. */ -}}
    {{- if not (kindIs "map" .Values.nodeSelector) -}}
      {{- $_ := set .Values "nodeSelector" (dict "node-role.kubernetes.io/control-plane" nil) -}}
    {{- end -}}
    {{- include "openstack-cloud-controller-manager.fill" (list (deepCopy $defaults) .Values) -}}
    {{- include "openstack-cloud-controller-manager.observe" (list . (list "DaemonSet" "Deployment") (include "openstack-cloud-controller-manager.name" .) "controllermanager" $program) -}}
    {{- include "openstack-cloud-controller-manager.inherit" (list . $reused) -}}
    {{- include "openstack-cloud-controller-manager.noteUnknown" . -}}

    {{- $_ := set .Values.secret "name" (.Values.secret.name | default "cloud-config") -}}
    {{- $secret := lookup "v1" "Secret" .Release.Namespace (include "openstack-cloud-controller-manager.digits" .Values.secret.name) -}}
    {{- $_ = set .Installed "cloudConfig" (dig "data" "cloud.conf" "" $secret | b64dec) -}}
    {{- include "openstack-cloud-controller-manager.strings" (list . .Values "" $defaults) -}}
    {{- $_ = set .Values "kind" (.Values.kind | default "DaemonSet") -}}
    {{- $_ = set .Values "serviceAccountName" (.Values.serviceAccountName | default "cloud-controller-manager") -}}
    {{- $_ = set .Values "clusterRoleName" (.Values.clusterRoleName | default "system:cloud-controller-manager") -}}

    {{- include "openstack-cloud-controller-manager.planHosted" (list . (or .Values.cloudConfig.global .Values.cloudConfigContents)) -}}
    {{- if ne .Values.hosted.cluster "workload" }}{{ include "openstack-cloud-controller-manager.planImage" (list . .Values.image "image" $defaults.image.repository $program) }}{{ end -}}
    {{- $create := and (eq (toString .Values.secret.enabled) "true") (eq (toString .Values.secret.create) "true") -}}
    {{- $files := dict -}}
    {{- if $create }}{{ with include "openstack-cloud-controller-manager.cloudConfig" . }}{{ $_ = set $files "cloud.conf" . }}{{ end }}{{ end -}}
    {{- include "openstack-cloud-controller-manager.planSecret" (list . .Values.secret.name $files $create) -}}
    {{- if and .Installed.blind $create (not $files) -}}
      {{- include "openstack-cloud-controller-manager.note" (list . (printf "The values have no cloud.conf, so the Secret %s is not among these objects. If another chart created it, keep it from being pruned: annotate it with argocd.argoproj.io/sync-options=Prune=false." .Values.secret.name)) -}}
    {{- end -}}
    {{- if ne .Values.hosted.cluster "workload" }}{{ include "openstack-cloud-controller-manager.noteDefaults" . }}{{ end -}}
    {{- if and .Installed.other (eq (toString .Values.keepInstalled) "true") }}{{ include "openstack-cloud-controller-manager.checkMove" . }}{{ end -}}
  {{- end -}}
{{- end -}}

{{/* In a management cluster the pods are ordinary ones: several may share a node, and none prepares it. */}}
{{- define "openstack-cloud-controller-manager.hostedDefaults" -}}
  {{- if eq .Values.hosted.cluster "management" -}}
    {{- $ordinary := dict "kind" "Deployment" "hostNetwork" false "controlPlaneOnly" false "dnsPolicy" "ClusterFirst" "tolerations" list -}}
    {{- include "openstack-cloud-controller-manager.replaceDefaults" (list (.Files.Get "files/values.yaml" | fromYaml) .Values $ordinary) -}}
  {{- end -}}
{{- end -}}
