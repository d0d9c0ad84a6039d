{{- include "openstack-cinder-csi.defaults" . -}}
{{- if ne .Values.hosted.cluster "management" -}}
{{- if eq (toString .Values.storageClass.enabled) "true" }}
{{- range $policy, $class := dict "delete" .Values.storageClass.delete "retain" .Values.storageClass.retain }}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: csi-cinder-sc-{{ $policy }}
  {{- if eq (toString $class.isDefault) "true" }}
  annotations:
    storageclass.kubernetes.io/is-default-class: "true"
  {{- end }}
provisioner: cinder.csi.openstack.org
reclaimPolicy: {{ title $policy }}
allowVolumeExpansion: {{ eq (toString $class.allowVolumeExpansion) "true" }}
{{- end }}
{{- end }}
{{- end }}
