{{- /*
The classes of manifests/csi/storage-classes.yaml. Each is a hook that is rendered only while the class is missing, so
it is never an object of the release: Helm would refuse an existing class, and delete one that the user has replaced.
Argo CD cannot see what exists and recreates hooks on every sync, so it gets ordinary objects that it must not delete.
*/ -}}
{{- include "openstack-cinder-csi.defaults" . -}}
{{- if and (eq (toString .Values.storageClass.createCinder) "true") (ne .Values.hosted.cluster "management") -}}
{{- range $name, $policy := dict "cinder" "Delete" "cinder-retain" "Retain" }}
{{- $live := lookup "storage.k8s.io/v1" "StorageClass" "" $name }}
{{- if include "openstack-cinder-csi.customObject" (list $ "StorageClass" $name) | fromJson }}
{{- else if include "openstack-cinder-csi.owns" (list $ $live) }}
{{- /* storageClass.custom created it, so Helm would delete it if it left the release. */}}
{{- $class := include "openstack-cinder-csi.classManifest" $live | fromJson }}
{{- $_ := set $class.metadata.annotations "helm.sh/resource-policy" "keep" }}
---
{{ toYaml $class }}
{{- else if not $live }}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: {{ $name }}
  annotations:
    {{- if $.Installed.blind }}
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    {{- else }}
    helm.sh/hook: post-install,post-upgrade
    {{- /* The default policy would first delete a class that has appeared since the lookup. */}}
    helm.sh/hook-delete-policy: hook-failed
    {{- end }}
provisioner: cinder.csi.openstack.org
reclaimPolicy: {{ $policy }}
volumeBindingMode: WaitForFirstConsumer
allowVolumeExpansion: true
{{- end }}
{{- end }}
{{- end }}
