{{/* The objects in a text of manifests, as a JSON list. */}}
{{- define "openstack-cinder-csi.objects" -}}
  {{- $objects := list -}}
  {{- range regexSplit "(?m)^---" (. | default "" | toString) -1 -}}
    {{- $document := fromYaml . -}}
    {{- range get $document "items" | default (list $document) -}}
      {{- if and (kindIs "map" .) .kind (kindIs "map" .metadata) }}{{ $objects = append $objects . }}{{ end -}}
    {{- end -}}
  {{- end -}}
  {{- toJson $objects -}}
{{- end -}}

{{/* The object of storageClass.custom with a kind and a name as JSON, from the root, the kind and the name. */}}
{{- define "openstack-cinder-csi.customObject" -}}
  {{- $found := dict -}}
  {{- range include "openstack-cinder-csi.objects" (first .).Values.storageClass.custom | fromJsonArray -}}
    {{- if and (eq .kind (index $ 1)) (eq (toString .metadata.name) (last $)) }}{{ $found = . }}{{ end -}}
  {{- end -}}
  {{- toJson $found -}}
{{- end -}}

{{/* The parameters that have a value, as a JSON object of strings. */}}
{{- define "openstack-cinder-csi.parameters" -}}
  {{- $parameters := dict -}}
  {{- range $name, $value := kindIs "map" .parameters | ternary .parameters dict -}}
    {{- if not (or (kindIs "invalid" $value) (eq (toString $value) "")) }}{{ $_ := set $parameters $name (toString $value) }}{{ end -}}
  {{- end -}}
  {{- toJson $parameters -}}
{{- end -}}

{{/* The classes of storageClass.delete and storageClass.retain, as JSON by those names. A custom class of the same name replaces one. */}}
{{- define "openstack-cinder-csi.standardClasses" -}}
  {{- $classes := dict -}}
  {{- range $policy := eq (toString .Values.storageClass.enabled) "true" | ternary (list "delete" "retain") list -}}
    {{- $values := index $.Values.storageClass $policy -}}
    {{- $metadata := dict "name" (print "csi-cinder-sc-" $policy) -}}
    {{- with include "openstack-cinder-csi.customObject" (list $ "StorageClass" $metadata.name) | fromJson -}}
      {{- $wanted := include "openstack-cinder-csi.parameters" $values -}}
      {{- if not (has $wanted (list "{}" (include "openstack-cinder-csi.parameters" .))) -}}
        {{- fail (printf "\n\nstorageClass.custom, as set or as kept from the installed release, defines %s with other parameters than storageClass.%s.parameters. Remove that value, and set the parameters in storageClass.custom.\n" $metadata.name $policy) -}}
      {{- end -}}
    {{- else -}}
      {{- if eq (toString $values.isDefault) "true" }}{{ $_ := set $metadata "annotations" (dict "storageclass.kubernetes.io/is-default-class" "true") }}{{ end -}}
      {{- $class := dict "apiVersion" "storage.k8s.io/v1" "kind" "StorageClass" "metadata" $metadata "provisioner" "cinder.csi.openstack.org" "reclaimPolicy" (title $policy) -}}
      {{- $_ := set $class "allowVolumeExpansion" (eq (toString $values.allowVolumeExpansion) "true") -}}
      {{- $parameters := dict -}}
      {{- range $name, $value := $values.parameters }}{{ if not (kindIs "invalid" $value) }}{{ $_ = set $parameters $name $value }}{{ end }}{{ end -}}
      {{- with $parameters }}{{ $_ = set $class "parameters" . }}{{ end -}}
      {{- $_ = set $classes $policy $class -}}
    {{- end -}}
  {{- end -}}
  {{- toJson $classes -}}
{{- end -}}

{{/*
Stops at a value under storageClass that the chart does not know, from the defaults, the values and their path. It may be
meant to choose the volume type. A null is accepted, because that is how --set removes a reused value.
*/}}
{{- define "openstack-cinder-csi.checkClassValues" -}}
  {{- $defaults := first . -}}
  {{- range $name, $value := index . 1 -}}
    {{- $path := print (last $) "." $name -}}
    {{- if not (or (hasKey $defaults $name) (kindIs "invalid" $value)) -}}
      {{- fail (printf "\n\n%s is not a value of this chart, so the classes would not have what it asks for. Remove it, or with --reuse-values add --set %[1]s=null. %s takes %s.\n" $path (last $) (keys $defaults | sortAlpha | join ", ")) -}}
    {{- else if and (has $name (list "delete" "retain")) (kindIs "map" $value) -}}
      {{- include "openstack-cinder-csi.checkClassValues" (list (get $defaults $name) $value $path) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}

{{/* Stops if the values change an immutable field of an existing class. Helm would fail only after it has replaced the pods. */}}
{{- define "openstack-cinder-csi.checkClassUpdates" -}}
  {{- $sources := list -}}
  {{- range $policy, $class := include "openstack-cinder-csi.standardClasses" . | fromJson -}}
    {{- $sources = append $sources (list (print "storageClass." $policy) $class) -}}
  {{- end -}}
  {{- range include "openstack-cinder-csi.objects" .Values.storageClass.custom | fromJsonArray -}}
    {{- /* Helm does not update a hook. */ -}}
    {{- $isHook := hasKey (.metadata.annotations | default dict) "helm.sh/hook" -}}
    {{- $isServed := $.Capabilities.APIVersions.Has (printf "%v/%v" .apiVersion .kind) -}}
    {{- if and (include "openstack-cinder-csi.immutableFields" . | fromJson) .metadata.name $isServed (not $isHook) -}}
      {{- $sources = append $sources (list "storageClass.custom" .) -}}
    {{- end -}}
  {{- end -}}
  {{- $problems := list -}}
  {{- range $source := $sources -}}
    {{- $class := last $source -}}
    {{- $name := toString $class.metadata.name -}}
    {{- with lookup $class.apiVersion $class.kind "" $name -}}
      {{- with include "openstack-cinder-csi.immutableChanges" (list $ $class .) -}}
        {{- $problems = append $problems (printf "The %s %s cannot be updated, because Kubernetes does not allow a change of %s. Make %s match the class, or run kubectl delete %s %[2]s and try again. Existing volumes keep their data and their type." $class.kind $name . (first $source) (lower $class.kind)) -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
  {{- with $problems }}{{ fail (printf "\n\n%s\n" (join "\n" .)) }}{{ end -}}
{{- end -}}

{{/* The immutable fields of an object with their defaults, as JSON. Early versions of VolumeGroupSnapshotClass have none. */}}
{{- define "openstack-cinder-csi.immutableFields" -}}
  {{- $fields := dict
    "StorageClass" (dict "parameters" dict "provisioner" "" "reclaimPolicy" "Delete" "volumeBindingMode" "Immediate")
    "VolumeAttributesClass" (dict "parameters" dict "driverName" "") -}}
  {{- if not (regexMatch "/v1(alpha|beta)1$" (toString .apiVersion)) -}}
    {{- $_ := set $fields "VolumeGroupSnapshotClass" (dict "parameters" dict "driver" "" "deletionPolicy" "") -}}
  {{- end -}}
  {{- get $fields (toString .kind) | default dict | toJson -}}
{{- end -}}

{{/*
Describes the immutable fields that Helm would change, from the root, the wanted class and the existing one. Helm removes
a field that the wanted class lacks only if an earlier revision wrote it, so one that was set by hand stays.
*/}}
{{- define "openstack-cinder-csi.immutableChanges" -}}
  {{- $wanted := index . 1 -}}
  {{- $live := last . -}}
  {{- $changes := list -}}
  {{- range $field, $default := include "openstack-cinder-csi.immutableFields" $wanted | fromJson -}}
    {{- $stays := or (first $).Release.IsInstall (include "openstack-cinder-csi.byHand" (list $live $field)) | empty | not -}}
    {{- $from := get $live $field -}}
    {{- $to := get $wanted $field | default (ternary $from $default $stays) -}}
    {{- if eq $field "parameters" -}}
      {{- $from = include "openstack-cinder-csi.parameters" $live | fromJson -}}
      {{- $to = merge (include "openstack-cinder-csi.parameters" $wanted | fromJson) (ternary $from dict $stays) -}}
    {{- end -}}
    {{- if ne (toJson $from) (toJson $to) }}{{ $changes = append $changes (printf "%s from %s to %s" $field (toJson $from) (toJson $to)) }}{{ end -}}
  {{- end -}}
  {{- join " or of " $changes -}}
{{- end -}}

{{/* An existing class as a manifest, in JSON. A class that was made the default by hand is also unmarked by hand. */}}
{{- define "openstack-cinder-csi.classManifest" -}}
  {{- $mark := "storageclass.kubernetes.io/is-default-class" -}}
  {{- $annotations := omit (.metadata.annotations | default dict) "meta.helm.sh/release-name" "meta.helm.sh/release-namespace" "kubectl.kubernetes.io/last-applied-configuration" -}}
  {{- if include "openstack-cinder-csi.byHand" (list . $mark) }}{{ $_ := unset $annotations $mark }}{{ end -}}
  {{- set (omit . "metadata") "metadata" (dict "name" .metadata.name "labels" .metadata.labels "annotations" $annotations) | toJson -}}
{{- end -}}

{{/*
Writes a class into storageClass.delete or storageClass.retain if that value can describe it, and then says "true". From
the root, the storageClass section to write to, and the manifest. With enabled=false, a class with parameters is taken for
a custom one.
*/}}
{{- define "openstack-cinder-csi.keepStandardClass" -}}
  {{- $values := index . 1 -}}
  {{- $class := last . -}}
  {{- $policy := get (dict "csi-cinder-sc-delete" "delete" "csi-cinder-sc-retain" "retain") $class.metadata.name -}}
  {{- $fields := list $class.provisioner $class.reclaimPolicy ($class.volumeBindingMode | default "Immediate") -}}
  {{- $isCustom := or $class.mountOptions $class.allowedTopologies (and $class.parameters (eq (toJson (first .).Values.storageClass.enabled) "false")) -}}
  {{- if and $policy (deepEqual $fields (list "cinder.csi.openstack.org" (title $policy) "Immediate")) (not $isCustom) -}}
    {{- $isDefault := eq (get ($class.metadata.annotations | default dict) "storageclass.kubernetes.io/is-default-class") "true" -}}
    {{- $_ := set $values "enabled" true -}}
    {{- $_ = set $values $policy (dict "isDefault" $isDefault "allowVolumeExpansion" (eq (toString $class.allowVolumeExpansion) "true") "parameters" ($class.parameters | default dict)) -}}
    true
  {{- end -}}
{{- end -}}

{{/* The storageClass values that describe the classes of the installed release, as JSON. Claims name them, so none may go. */}}
{{- define "openstack-cinder-csi.installedClasses" -}}
  {{- $values := dict -}}
  {{- $custom := list -}}
  {{- $classes := (lookup "storage.k8s.io/v1" "StorageClass" "" "").items | default list -}}
  {{- if and .Installed.other (.Capabilities.APIVersions.Has "snapshot.storage.k8s.io/v1/VolumeSnapshotClass") -}}
    {{- $classes = concat $classes ((lookup "snapshot.storage.k8s.io/v1" "VolumeSnapshotClass" "" "").items | default list) -}}
  {{- end -}}
  {{- range $live := $classes -}}
    {{- $owned := include "openstack-cinder-csi.owns" (list $ $live) -}}
    {{- if or $owned $.Release.IsInstall -}}
      {{- $class := include "openstack-cinder-csi.classManifest" $live | fromJson -}}
      {{- /* Helm leaves a field that was set by hand. If this revision had it, a rollback would try to remove it. */ -}}
      {{- $ofHelm := deepCopy $class -}}
      {{- range list "parameters" "volumeBindingMode" "mountOptions" "allowedTopologies" -}}
        {{- if and $.Release.IsUpgrade (include "openstack-cinder-csi.byHand" (list $live .)) }}{{ $_ := unset $ofHelm . }}{{ end -}}
      {{- end -}}
      {{- if and (not (include "openstack-cinder-csi.keepStandardClass" (list $ $values $ofHelm))) $owned }}{{ $custom = append $custom (toYaml $class) }}{{ end -}}
    {{- end -}}
  {{- end -}}
  {{- if not .Values.storageClass.custom }}{{ $_ := set $values "custom" (join "\n---\n" $custom) }}{{ end -}}
  {{- toJson $values -}}
{{- end -}}

{{/*
Corrects the storageClass section of underlay/kept-values in place, from the root and that section. Charts up to 0.9.0
recorded the two standard classes as custom ones if they had parameters, together with enabled=false. That value remains
only where the classes of those names belong to something else.
*/}}
{{- define "openstack-cinder-csi.correctKeptClasses" -}}
  {{- $root := first . -}}
  {{- $kept := last . -}}
  {{- if eq (toJson $kept.enabled) "false" -}}
    {{- $owners := list -}}
    {{- range list "csi-cinder-sc-delete" "csi-cinder-sc-retain" -}}
      {{- with lookup "storage.k8s.io/v1" "StorageClass" "" . }}{{ $owners = append $owners (include "openstack-cinder-csi.owns" (list $root .)) }}{{ end -}}
    {{- end -}}
    {{- if or (not $owners) (has "true" $owners) }}{{ $_ := unset $kept "enabled" }}{{ end -}}
  {{- end -}}
  {{- $custom := list -}}
  {{- range include "openstack-cinder-csi.objects" $kept.custom | fromJsonArray -}}
    {{- $labels := omit (.metadata.labels | default dict) "app.kubernetes.io/managed-by" -}}
    {{- $annotations := omit (.metadata.annotations | default dict) "storageclass.kubernetes.io/is-default-class" -}}
    {{- if or $labels $annotations -}}
      {{- $custom = append $custom (toYaml .) -}}
    {{- else if not (include "openstack-cinder-csi.keepStandardClass" (list $root $kept .)) -}}
      {{- $custom = append $custom (toYaml .) -}}
    {{- end -}}
  {{- end -}}
  {{- if $kept.custom }}{{ $_ := set $kept "custom" (join "\n---\n" $custom) }}{{ end -}}
{{- end -}}

{{/*
Adds the custom classes that an earlier upgrade kept to those of storageClass.custom. Otherwise, setting that value for a
new class would delete them. A class that the value defines is no longer kept.
*/}}
{{- define "openstack-cinder-csi.addKeptClasses" -}}
  {{- $record := dig "metadata" "annotations" "underlay/kept-values" "{}" .Installed.workload | fromJson -}}
  {{- $names := list -}}
  {{- $manifests := list -}}
  {{- range dig "storageClass" "custom" "" $record | include "openstack-cinder-csi.objects" | fromJsonArray -}}
    {{- if not (include "openstack-cinder-csi.customObject" (list $ .kind .metadata.name) | fromJson) -}}
      {{- $names = append $names .metadata.name -}}
      {{- $manifests = append $manifests (toYaml .) -}}
    {{- end -}}
  {{- end -}}
  {{- if and $manifests (eq (toString .Values.keepInstalled) "true") (not .Installed.other) -}}
    {{- $_ := set .Values.storageClass "custom" (prepend $manifests .Values.storageClass.custom | join "\n---\n") -}}
    {{- $_ = set .Installed.kept "storageClass" (set (.Installed.kept.storageClass | default dict) "custom" (join "\n---\n" $manifests)) -}}
    {{- include "openstack-cinder-csi.note" (list . (printf "These classes are not in storageClass.custom, and are kept from an earlier release: %s. To change one, add it to that value. To delete one, add it, upgrade, and then remove it." (join ", " $names))) -}}
  {{- end -}}
{{- end -}}
