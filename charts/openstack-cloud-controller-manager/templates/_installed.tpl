{{/*
Looks at the cluster and sets .Installed, from the root, the kinds that the main workload may have, its
name, its component and its container:

  workload  the installed object, or nothing
  other     it is from a chart of kubernetes/cloud-provider-openstack, whose containers have no command
  move      what underlay migrate has recorded on it
  blind     the cluster cannot be seen: helm template, Argo CD
  kept      the values that were taken from the installed release
  notes     what the user is told
*/}}
{{- define "openstack-cloud-controller-manager.observe" -}}
  {{- $root := index . 0 -}}
  {{- $found := list -}}
  {{- range index . 1 -}}
    {{- with lookup "apps/v1" . $root.Release.Namespace (index $ 2) }}{{ $found = append $found . }}{{ end -}}
  {{- end -}}
  {{- if and $root.Release.IsUpgrade (not $found) -}}
    {{- range index . 1 }}{{ $found = concat $found ((lookup "apps/v1" . $root.Release.Namespace "").items | default list) }}{{ end -}}
  {{- end -}}
  {{- $installed := dict "workload" dict "other" false "kept" dict "notes" list -}}
  {{- range $found -}}
    {{- $labels := .spec.selector.matchLabels | default dict -}}
    {{- /* A release may have several charts, and other programs have components of the same names. */ -}}
    {{- $runs := contains (index $ 4) (toJson .spec.template.spec.containers) -}}
    {{- if and $runs (eq (get $labels "release") $root.Release.Name) (eq (get $labels "component") (index $ 3)) -}}
      {{- $_ := set $installed "workload" . -}}
      {{- $_ = set $installed "other" (not (include "openstack-cloud-controller-manager.named" (list .spec.template.spec.containers (index $ 4)) | fromJson).command) -}}
    {{- end -}}
  {{- end -}}
  {{- $_ := set $installed "blind" (and (not $found) (not (lookup "rbac.authorization.k8s.io/v1" "ClusterRole" "" "cluster-admin"))) -}}
  {{- $_ = set $installed "move" (dig "metadata" "annotations" "underlay/moved-from" "{}" $installed.workload | fromJson) -}}
  {{- $_ = set $root "Installed" $installed -}}
{{- end -}}

{{/*
Stops where the values bring back a flag that underlay migrate has removed, from the root, the installed
workload and the new arguments. The program would not start with it.
*/}}
{{- define "openstack-cloud-controller-manager.checkRemovedFlags" -}}
  {{- $workload := index . 1 | default dict -}}
  {{- $move := dig "metadata" "annotations" "underlay/moved-from" "{}" $workload | fromJson -}}
  {{- range $before := (first .).Installed.other | ternary $move.containers list -}}
    {{- $now := include "openstack-cloud-controller-manager.named" (list $workload.spec.template.spec.containers $before.name) | fromJson -}}
    {{- range $before.args -}}
      {{- if and (eq (toString $move.movedTo) (toString $now.image)) (hasPrefix "-" .) (has . (last $)) (not (has . ($now.args | default list))) -}}
        {{- fail (printf "\n\nUnderlay does not have the flag %s, so underlay migrate has removed it. Remove it from the arguments in your values, too.\n" (first (splitList "=" .))) -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}

{{/*
Gives each value that is not set what the installed pods have. The first upgrade asks the template
"installedValues" for that, and records what it took in an annotation, where later upgrades find it. So
a value that the user set and then removes is gone. With --reuse-values, which the second argument says,
the defaults of the installed chart look like values of the user, so the record has all until they are gone.
*/}}
{{- define "openstack-cloud-controller-manager.inherit" -}}
  {{- $reused := last . -}}
  {{- $root := first . -}}
  {{- if and $root.Installed.workload (eq (toString $root.Values.keepInstalled) "true") -}}
    {{- $record := dig "metadata" "annotations" "underlay/kept-values" "" $root.Installed.workload -}}
    {{- $kept := $record | default "{}" | fromJson -}}
    {{- if or $root.Installed.other (not $record) }}{{ $kept = include "openstack-cloud-controller-manager.installedValues" $root | fromJson }}{{ end -}}
    {{- $_ := set $root.Installed "kept" (ternary (deepCopy $kept) $kept $reused) -}}
    {{- $names := include "openstack-cloud-controller-manager.take" (list ($root.Files.Get "files/values.yaml" | fromYaml) $root.Values $kept "") | trim -}}
    {{- with $names -}}
      {{- include "openstack-cloud-controller-manager.note" (list $root (printf "These values are not set, and keep what the installed pods have: %s. The annotation underlay/kept-values of %s has them. To change that, write those that you need into your values and set keepInstalled=false." (replace " " ", " .) $root.Installed.workload.metadata.name)) -}}
    {{- end -}}
  {{- else if $root.Installed.blind -}}
    {{- include "openstack-cloud-controller-manager.note" (list $root "The cluster cannot be seen, so nothing is kept of an installed release that the values do not name. Before you replace a chart of kubernetes/cloud-provider-openstack, run helm template --dry-run=server --take-ownership and add the annotation underlay/kept-values to your values.") -}}
  {{- end -}}
{{- end -}}

{{/*
Moves what is offered into the values that are not set, removes the rest from the offer, and writes the
names of what it took. Besides the default, two things count as not set, since the installed chart made
something else of them: the string "false", which it took for true, and a number that it misprinted.
A switch whose default is null is set by both true and false.
*/}}
{{- define "openstack-cloud-controller-manager.take" -}}
  {{- $values := index . 1 -}}
  {{- $offered := index . 2 -}}
  {{- range $name, $offer := $offered -}}
    {{- $default := get (index $ 0) $name -}}
    {{- $value := get $values $name -}}
    {{- $path := print (index $ 3) $name -}}
    {{- $unset := or (eq (toJson $value) (toJson $default)) (not (or $value $default (kindIs "bool" $value))) -}}
    {{- $misread := or (and (eq (toJson $value) "\"false\"") (eq (toJson $offer) "true")) (and (kindIs "float64" $value) (kindIs "string" $offer) (eq (toString $value) (toString $offer))) -}}
    {{- if and $default (kindIs "map" $default) (kindIs "map" $value) -}}
      {{- include "openstack-cloud-controller-manager.take" (list $default $value $offer (print $path ".")) -}}
      {{- if not $offer }}{{ $_ := unset $offered $name }}{{ end -}}
    {{- else if or $misread (and $unset (or $offer $default (kindIs "bool" $offer)) (ne (toJson $offer) (toJson $default))) -}}
      {{- $_ := set $values $name (deepCopy $offer) -}}
      {{- print $path " " -}}
    {{- else -}}
      {{- $_ := unset $offered $name -}}
    {{- end -}}
  {{- end -}}
{{- end -}}

{{/* The annotations of the main workload, with what the next upgrade has to know. */}}
{{- define "openstack-cloud-controller-manager.annotations" -}}
  {{- $own := dict "underlay/kept-values" (toJson .Installed.kept) -}}
  {{- if .Installed.secret.render }}{{ $_ := set $own "underlay/secret" .Installed.secret.name }}{{ end -}}
  {{- toYaml (merge $own .Values.commonAnnotations) -}}
{{- end -}}

{{/* The labels and annotations that the values gave to a pod template, as JSON. Those of the other arguments are left out. */}}
{{- define "openstack-cloud-controller-manager.podValues" -}}
  {{- $metadata := (index . 0).metadata -}}
  {{- $labels := omit ($metadata.labels | default dict) "app" "component" "release" "chart" "heritage" -}}
  {{- $annotations := omit ($metadata.annotations | default dict) "checksum/config" "kubectl.kubernetes.io/restartedAt" -}}
  {{- range keys (index . 1) }}{{ $_ := unset $labels . }}{{ end -}}
  {{- range keys (index . 2) }}{{ $_ := unset $annotations . }}{{ end -}}
  {{- toJson (dict "podLabels" $labels "podAnnotations" $annotations) -}}
{{- end -}}

{{/* The last item of a list with that name, as JSON. */}}
{{- define "openstack-cloud-controller-manager.named" -}}
  {{- $found := dict -}}
  {{- range first . }}{{ if eq (toString .name) (last $) }}{{ $found = . }}{{ end }}{{ end -}}
  {{- toJson $found -}}
{{- end -}}

{{/* "true" if Helm has marked the object as one of this release. */}}
{{- define "openstack-cloud-controller-manager.owns" -}}
  {{- $release := (first .).Release -}}
  {{- $marks := dig "metadata" "annotations" dict (last .) -}}
  {{- if and (eq (get $marks "meta.helm.sh/release-name") $release.Name) (eq (get $marks "meta.helm.sh/release-namespace") $release.Namespace) }}true{{ end -}}
{{- end -}}

{{/*
"true" if a field of that name was written by something other than Helm. A tool that embeds Helm has a
name of its own as field manager, and is known by the mark that it wrote.
*/}}
{{- define "openstack-cloud-controller-manager.byHand" -}}
  {{- range dig "metadata" "managedFields" list (first .) -}}
    {{- $fields := toJson .fieldsV1 -}}
    {{- $helm := or (contains "helm" (lower .manager)) (and (contains "f:meta.helm.sh/release-name" $fields) (not (hasPrefix "kubectl" .manager))) -}}
    {{- if and (not $helm) (contains (printf "\"f:%s\"" (last $)) $fields) }}true{{ end -}}
  {{- end -}}
{{- end -}}

{{- define "openstack-cloud-controller-manager.note" -}}
  {{- $installed := (first .).Installed -}}
  {{- $_ := set $installed "notes" (append $installed.notes (last .) | uniq) -}}
{{- end -}}

{{/* The notes as comments: helm template does not show NOTES.txt. */}}
{{- define "openstack-cloud-controller-manager.comments" -}}
  {{- range .Installed.notes }}{{ printf "# %s\n" (regexReplaceAll "[\\pC\\pZ]" . " ") }}{{ end -}}
{{- end -}}
