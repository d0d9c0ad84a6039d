{{/*
Completes the values in place and looks at the cluster, once. Every template begins with it: with
--reuse-values Helm brings the values of the installed release and nothing of this chart's values.yaml.
*/}}
{{- define "openstack-cinder-csi.defaults" -}}
  {{- if not (hasKey . "Installed") -}}
    {{- $program := "cinder-csi-plugin" -}}
    {{- $defaults := .Files.Get "files/values.yaml" | fromYaml -}}
    {{- $reused := not (hasKey .Values "keepInstalled") -}}
    {{- /* From charts up to 0.9.0, which have no csi.osbrickSidecar, --reuse-values brings true as the default of topology. */ -}}
    {{- $csi := .Values.csi | default dict -}}
    {{- if and (not (hasKey $csi "osbrickSidecar")) (eq (toJson ($csi.provisioner | default dict).topology) "true") }}{{ $_ := unset $csi.provisioner "topology" }}{{ end -}}
    {{- include "openstack-cinder-csi.fill" (list (deepCopy $defaults) .Values) -}}
    {{- /* Charts before 2.0 had a StatefulSet. */ -}}
    {{- include "openstack-cinder-csi.observe" (list . (list "StatefulSet" "Deployment") (printf "%s-controllerplugin" (include "openstack-cinder-csi.name" .)) "controllerplugin" $program) -}}
    {{- $_ := set .Installed "nodes" dict -}}
    {{- with .Installed.workload -}}
      {{- $_ = set $.Installed "nodes" (lookup "apps/v1" "DaemonSet" $.Release.Namespace (printf "%s-nodeplugin" (trimSuffix "-controllerplugin" .metadata.name))) -}}
    {{- end -}}
    {{- include "openstack-cinder-csi.correctKeptValues" . -}}
    {{- include "openstack-cinder-csi.inherit" (list . $reused) -}}
    {{- include "openstack-cinder-csi.addKeptClasses" . -}}
    {{- include "openstack-cinder-csi.checkClassValues" (list $defaults.storageClass .Values.storageClass "storageClass") -}}
    {{- include "openstack-cinder-csi.noteUnknown" . -}}
    {{- include "openstack-cinder-csi.noteIneffective" . -}}

    {{- include "openstack-cinder-csi.strings" (list . .Values "" $defaults) -}}
    {{- include "openstack-cinder-csi.checkAttachMode" . -}}
    {{- include "openstack-cinder-csi.planHosted" (list . .Values.secret.data) -}}
    {{- include "openstack-cinder-csi.planImage" (list . .Values.csi.plugin.image "csi.plugin.image" $defaults.csi.plugin.image.repository $program) -}}

    {{- $name := include "openstack-cinder-csi.secretName" . -}}
    {{- /* Charts before 2.28 created it without secret.enabled, too, for a volume of the values. */ -}}
    {{- $used := or (eq (toString .Values.secret.enabled) "true") (contains (printf "\"secretName\":%q" $name) (toJson .Values.csi.plugin.volumes)) -}}
    {{- $create := and $used (eq (toString .Values.secret.create) "true") -}}
    {{- include "openstack-cinder-csi.planSecret" (list . $name (ternary .Values.secret.data dict $create) $create) -}}
    {{- if $create }}{{ $_ = set .Installed.secret "render" true }}{{ end -}}
    {{- include "openstack-cinder-csi.noteNodeConfig" . -}}
    {{- include "openstack-cinder-csi.checkSnapshotController" . -}}
    {{- if ne .Values.hosted.cluster "management" -}}
      {{- include "openstack-cinder-csi.checkClassUpdates" . -}}
      {{- include "openstack-cinder-csi.planNodeTopology" . -}}
    {{- end -}}
    {{- if ne .Values.hosted.cluster "workload" -}}
      {{- $_ = set .Installed "sidecars" (include "openstack-cinder-csi.sidecars" . | fromJsonArray) -}}
      {{- include "openstack-cinder-csi.checkSidecars" . -}}
    {{- end -}}
  {{- end -}}
{{- end -}}

{{/* In a management cluster the controller takes nothing from its host. In the other, nodes have no cloud.conf to share. */}}
{{- define "openstack-cinder-csi.hostedDefaults" -}}
  {{- $defaults := (.Files.Get "files/values.yaml" | fromYaml).csi.plugin -}}
  {{- $plugin := .Values.csi.plugin -}}
  {{- if eq .Values.hosted.cluster "management" -}}
    {{- if and (eq (toString .Values.secret.hostMount) "true") (not .Values.secret.hostPath) }}{{ $_ := set .Values.secret "enabled" true }}{{ end -}}
    {{- include "openstack-cinder-csi.replaceDefaults" (list $defaults $plugin (dict "volumes" list)) -}}
    {{- include "openstack-cinder-csi.replaceDefaults" (list $defaults.controllerPlugin $plugin.controllerPlugin (dict "tolerations" list)) -}}
  {{- else if and (eq .Values.hosted.cluster "workload") (include "openstack-cinder-csi.nodesShare" .) -}}
    {{- fail "hosted.cluster=workload has no cloud.conf to share. Write its sections [BlockStorage] and [Metadata] into csi.plugin.nodePlugin.cloudConfig." -}}
  {{- end -}}
{{- end -}}

{{/* Notes the values that this chart accepts for compatibility, and does not use. */}}
{{- define "openstack-cinder-csi.noteIneffective" -}}
  {{- $probe := .Values.csi.livenessprobe -}}
  {{- if or .Values.csi.nodeDriverRegistrar $probe.image $probe.resources $probe.extraArgs $probe.extraEnv -}}
    {{- include "openstack-cinder-csi.note" (list . "The driver needs neither node-driver-registrar nor liveness-probe. csi.nodeDriverRegistrar has no effect, and csi.livenessprobe only sets the probe timings.") -}}
  {{- end -}}
  {{- if .Values.csi.plugin.nodePlugin.securityContext -}}
    {{- include "openstack-cinder-csi.note" (list . "csi.plugin.nodePlugin.securityContext has no effect: it applied only to the sidecars.") -}}
  {{- end -}}
  {{- if .Values.fullnameOverride -}}
    {{- include "openstack-cinder-csi.note" (list . "fullnameOverride has no effect. The names of the workloads begin with nameOverride.") -}}
  {{- end -}}
{{- end -}}
