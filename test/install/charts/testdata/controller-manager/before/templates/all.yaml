{{- $pods := dict "component" "controllermanager" "app" .Chart.Name "release" .Release.Name -}}
{{- $labels := dict "app.kubernetes.io/name" .Chart.Name "app.kubernetes.io/instance" .Release.Name "app.kubernetes.io/managed-by" "Helm" -}}
apiVersion: v1
kind: ServiceAccount
metadata: {name: {{ .Values.serviceAccountName }}, namespace: {{ .Release.Namespace }}, labels: {{ toJson $labels }}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: {{ .Values.clusterRoleName }}, labels: {{ toJson $labels }}}
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [list, get, watch]}
  - {apiGroups: [""], resources: [nodes, persistentvolumes], verbs: ["*"]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: {{ .Values.clusterRoleName }}, labels: {{ toJson $labels }}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ .Values.clusterRoleName }}}
subjects:
  - {kind: ServiceAccount, name: {{ .Values.serviceAccountName }}, namespace: {{ .Release.Namespace }}}
{{- if and .Values.secret.enabled .Values.secret.create }}
---
apiVersion: v1
kind: Secret
metadata: {name: {{ .Values.secret.name }}, namespace: {{ .Release.Namespace }}, labels: {{ toJson $labels }}}
{{- $text := "[Global]\n" }}
{{- range $key, $value := .Values.cloudConfig.global }}{{ $text = printf "%s%s = %v\n" $text $key $value }}{{ end }}
data: {cloud.conf: {{ b64enc $text }}}
{{- end }}
{{- if .Values.serviceMonitor.enabled }}
---
apiVersion: v1
kind: Service
metadata: {name: {{ .Chart.Name }}, namespace: {{ .Release.Namespace }}, labels: {{ toJson $labels }}}
spec:
  ports: [{name: http, port: 10258, protocol: TCP}]
  selector: {{ toJson $pods }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {name: {{ .Chart.Name }}, namespace: {{ .Release.Namespace }}, labels: {{ toJson $labels }}}
spec:
  endpoints: [{port: http, scheme: https, interval: 30s, tlsConfig: {insecureSkipVerify: true}}]
  jobLabel: component
  selector: {matchLabels: {{ toJson $pods }}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "system:{{ .Chart.Name }}:auth-delegate", labels: {{ toJson $labels }}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:auth-delegator"}
subjects:
  - {kind: User, apiGroup: rbac.authorization.k8s.io, name: "system:serviceaccount:{{ .Release.Namespace }}:{{ .Values.serviceAccountName }}"}
{{- end }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: {{ .Chart.Name }}, namespace: {{ .Release.Namespace }}, labels: {{ toJson $labels }}}
spec:
  selector: {matchLabels: {{ toJson $pods }}}
  updateStrategy: {type: RollingUpdate}
  template:
    metadata: {labels: {{ toJson (merge $pods (dict "heritage" "Helm" "chart" "openstack-cloud-controller-manager-2.36.0")) }}}
    spec:
      hostNetwork: {{ ne (toString .Values.hostNetwork) "false" }}
      {{- with .Values.affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      dnsPolicy: {{ .Values.dnsPolicy }}
      serviceAccountName: {{ .Values.serviceAccountName }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      securityContext: {{ toJson .Values.podSecurityContext }}
      containers:
        - name: openstack-cloud-controller-manager
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          args: [/bin/openstack-cloud-controller-manager, --v=2, {{ if .Values.serviceMonitor.enabled }}--authorization-always-allow-paths=/metrics, {{ end }}{{ range .Values.controllerExtraArgs }}{{ . }}, {{ end }}--cloud-config=$(CLOUD_CONFIG), {{ if .Values.cluster.name }}--cluster-name=$(CLUSTER_NAME){{ end }}]
          env:
            - {name: CLOUD_CONFIG, value: /etc/config/cloud.conf}
            {{- with .Values.cluster.name }}
            - {name: CLUSTER_NAME, value: {{ quote . }}}
            {{- end }}
          volumeMounts: {{ toJson (prepend .Values.extraVolumeMounts (dict "name" "cloud-config-volume" "mountPath" "/etc/config" "readOnly" true)) }}
      volumes: {{ toJson (prepend .Values.extraVolumes (dict "name" "cloud-config-volume" "secret" (dict "secretName" .Values.secret.name))) }}
