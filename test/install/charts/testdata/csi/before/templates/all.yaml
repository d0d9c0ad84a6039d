{{- $name := .Values.nameOverride | default .Chart.Name }}
{{- $labels := dict "app" $name "release" .Release.Name }}
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: cinder.csi.openstack.org}
spec: {attachRequired: true, podInfoOnMount: true, volumeLifecycleModes: [Persistent, Ephemeral]}
{{- if .Values.storageClass.enabled }}
{{- range $class, $policy := dict "delete" "Delete" "retain" "Retain" }}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: csi-cinder-sc-{{ $class }}}
provisioner: cinder.csi.openstack.org
reclaimPolicy: {{ $policy }}
allowVolumeExpansion: true
{{- with (index $.Values.storageClass $class).parameters }}
parameters: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}
{{- range list "controller" "node" }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: csi-cinder-{{ . }}-sa, namespace: {{ $.Release.Namespace }}}
{{- end }}
{{- $roles := dict "attacher" "controller" "provisioner" "controller" "resizer" "controller" "snapshotter" "controller" "nodeplugin" "node" }}
{{- if not (dig "snapshotter" "enabled" true .Values.csi) }}{{ $_ := unset $roles "snapshotter" }}{{ end }}
{{- $topology := dig "provisioner" "topology" true .Values.csi }}
{{- range $role, $account := $roles }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: csi-{{ $role }}-role}
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, watch, list, delete, update, create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: csi-{{ $role }}-binding}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: csi-{{ $role }}-role}
subjects:
  - {kind: ServiceAccount, name: csi-cinder-{{ $account }}-sa, namespace: {{ $.Release.Namespace }}}
{{- end }}
{{- if and .Values.secret.enabled .Values.secret.create }}
---
apiVersion: v1
kind: Secret
metadata: {name: {{ .Values.secret.name }}, namespace: {{ .Release.Namespace }}}
type: Opaque
stringData: {{ toJson .Values.secret.data }}
{{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: {{ $name }}-controllerplugin, namespace: {{ .Release.Namespace }}}
spec:
  {{- with .Values.csi.plugin.controllerPlugin }}
  replicas: {{ .replicas }}
  strategy: {{ eq .strategy.type "Recreate" | ternary (dict "type" "Recreate") .strategy | toJson }}
  {{- end }}
  selector: {matchLabels: {{ set $labels "component" "controllerplugin" | toJson }}}
  template:
    metadata: {labels: {{ toJson $labels }}}
    spec:
      serviceAccount: csi-cinder-controller-sa
      priorityClassName: {{ .Values.csi.plugin.controllerPlugin.priorityClassName | default "system-cluster-critical" }}
      containers:
        - name: csi-attacher
          image: {{ .Values.csi.attacher.image.repository }}:{{ .Values.csi.attacher.image.tag }}
          env: [{name: ADDRESS, value: /var/lib/csi/sockets/pluginproxy/csi.sock}]
          volumeMounts: [{name: socket-dir, mountPath: /var/lib/csi/sockets/pluginproxy/}]
        - name: liveness-probe
          image: registry.k8s.io/sig-storage/livenessprobe:v2.17.0
        - name: cinder-csi-plugin
          image: {{ .Values.csi.plugin.image.repository }}:{{ .Values.csi.plugin.image.tag | default .Chart.AppVersion }}
          args: [/bin/cinder-csi-plugin, --endpoint=$(CSI_ENDPOINT), --cloud-config=$(CLOUD_CONFIG), --with-topology={{ $topology }}]
          ports: [{name: healthz, containerPort: 9808}]
          env:
            - {name: CSI_ENDPOINT, value: "unix://csi/csi.sock"}
            - {name: CLOUD_CONFIG, value: /etc/kubernetes/{{ .Values.secret.filename }}}
            - {name: CLUSTER_NAME, value: {{ quote .Values.clusterID }}}
          volumeMounts:
            - {name: socket-dir, mountPath: /csi}
            {{- range .Values.csi.plugin.volumes }}
            - {name: {{ .name }}, mountPath: /etc/{{ .name }}, readOnly: true}
            {{- end }}
            {{- if or .Values.secret.enabled .Values.secret.hostMount }}
            - {name: cloud-config, mountPath: /etc/kubernetes, readOnly: true}
            {{- end }}
      volumes:
        - {name: socket-dir, emptyDir: {}}
        {{- range .Values.csi.plugin.volumes }}
        - {{ toJson . }}
        {{- end }}
        {{- if .Values.secret.enabled }}
        - {name: cloud-config, secret: {secretName: {{ .Values.secret.name }}}}
        {{- else if .Values.secret.hostMount }}
        - {name: cloud-config, hostPath: {path: /etc/kubernetes}}
        {{- end }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: {{ $name }}-nodeplugin, namespace: {{ .Release.Namespace }}}
spec:
  selector: {matchLabels: {{ set $labels "component" "nodeplugin" | toJson }}}
  template:
    metadata: {labels: {{ toJson $labels }}}
    spec:
      serviceAccount: csi-cinder-node-sa
      tolerations: [{operator: Exists}]
      hostNetwork: true
      containers:
        - name: node-driver-registrar
          image: registry.k8s.io/sig-storage/csi-node-driver-registrar:v2.15.0
        - name: cinder-csi-plugin
          image: {{ .Values.csi.plugin.image.repository }}:{{ .Values.csi.plugin.image.tag | default .Chart.AppVersion }}
          args: [/bin/cinder-csi-plugin, --endpoint=$(CSI_ENDPOINT), --provide-controller-service=false, --with-topology={{ $topology }}{{ if (.Values.csi.osbrickSidecar).enabled }}, --attach-mode=direct{{ end }}]
          env: [{name: CSI_ENDPOINT, value: "unix://csi/csi.sock"}]
          ports: [{name: healthz, containerPort: 9808}]
          volumeMounts: [{name: socket-dir, mountPath: /csi}]
      volumes:
        - {name: socket-dir, hostPath: {path: /var/lib/kubelet/plugins/cinder.csi.openstack.org, type: DirectoryOrCreate}}
        - {name: kubelet-dir, hostPath: {path: {{ .Values.csi.plugin.nodePlugin.kubeletDir }}}}
{{- if (.Values.csi.snapshotController).enabled }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: {{ $name }}-snapshot-controller, namespace: {{ .Release.Namespace }}}
spec:
  selector: {matchLabels: {{ set $labels "component" "snapshot-controller" | toJson }}}
  template:
    metadata: {labels: {{ toJson $labels }}}
    spec: {containers: [{name: snapshot-controller, image: "registry.k8s.io/sig-storage/snapshot-controller:v4.0.0"}]}
{{- end }}
---
{{ .Values.storageClass.custom }}
