{{- include "openstack-cinder-csi.defaults" . -}}
{{- if ne .Values.hosted.cluster "workload" -}}
{{- $own := .Values.csi.plugin.controllerPlugin -}}
{{- $config := include "openstack-cinder-csi.cloudConfig" . | fromJson -}}
{{- $port := eq (toString .Values.csi.plugin.httpEndpoint.enabled) "true" | ternary .Values.csi.plugin.httpEndpoint.port 9808 -}}
{{- $args := list
  "--endpoint=unix:///csi/csi.sock"
  "--cloud-config=$(CLOUD_CONFIG)"
  "--cluster=$(CLUSTER_NAME)"
  "--provide-node-service=false"
  (printf "--http-endpoint=:%v" $port) -}}
{{- if eq (toString .Values.pvcAnnotations) "true" }}{{ $args = append $args "--pvc-annotations" }}{{ end -}}
{{- if eq (toString .Values.csi.provisioner.topology) "false" }}{{ $args = append $args "--with-topology=false" }}{{ end -}}
{{- $logins := include "openstack-cinder-csi.logins" . | fromJson -}}
{{- $hosted := eq .Values.hosted.cluster "management" -}}
{{- if $hosted }}{{ $args = append $args "--kubeconfig=/etc/workload/kubeconfig" }}{{ end -}}
{{- $args = include "openstack-cinder-csi.args" (list . "controllerPlugin" $args) | fromJsonArray -}}
{{- include "openstack-cinder-csi.checkRemovedFlags" (list . .Installed.workload $args) -}}
{{- $pod := dict "runAsNonRoot" true "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532 "seccompProfile" (dict "type" "RuntimeDefault") -}}
{{- $container := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) -}}
{{- $driver := $container -}}
{{- if include "openstack-cinder-csi.needsRoot" . -}}
  {{- $pod = dict "runAsUser" 0 "runAsGroup" 0 "seccompProfile" (dict "type" "RuntimeDefault") -}}
  {{- $driver = merge (dict "capabilities" (dict "drop" (list "ALL") "add" (list "DAC_OVERRIDE"))) $container -}}
{{- end -}}
{{- $pod = $own.podSecurityContext | default $pod -}}
{{- $driver = include "openstack-cinder-csi.securityContext" (list $driver $own.securityContext $pod $own.podSecurityContext) | fromJson -}}
{{- $container = include "openstack-cinder-csi.securityContext" (list $container $own.securityContext $pod $own.podSecurityContext) | fromJson -}}
{{- $files := include "openstack-cinder-csi.files" (list . $pod) | fromJson -}}
{{- include "openstack-cinder-csi.comments" . -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "openstack-cinder-csi.name" . }}-controllerplugin
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "openstack-cinder-csi.labels" (list . "controllerplugin") | nindent 4 }}
  annotations:
    {{- include "openstack-cinder-csi.annotations" . | nindent 4 }}
spec:
  replicas: {{ $own.replicas }}
  selector:
    matchLabels:
      {{- include "openstack-cinder-csi.selector" (list . "controllerplugin") | nindent 6 }}
  strategy:
    type: {{ $own.strategy.type }}
    {{- if eq $own.strategy.type "RollingUpdate" }}
    {{- with $own.strategy.rollingUpdate }}
    rollingUpdate:
      maxUnavailable: {{ .maxUnavailable }}
      {{- /* Both cannot be 0. */}}
      maxSurge: {{ and (eq (toString .maxUnavailable) "0") (eq (toString .maxSurge) "0") | ternary 1 .maxSurge }}
    {{- end }}
    {{- end }}
  template:
    metadata:
      {{- include "openstack-cinder-csi.podMetadata" (list . "controllerplugin" $own) | nindent 6 }}
    spec:
      serviceAccountName: csi-cinder-controller-sa
      {{- if $hosted }}
      automountServiceAccountToken: false
      {{- end }}
      {{- with include "openstack-cinder-csi.priorityClass" (list . $own (ternary "" "system-cluster-critical" $hosted)) }}
      priorityClassName: {{ quote . }}
      {{- end }}
      affinity:
        {{- with $own.affinity }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "openstack-cinder-csi.selector" (list . "controllerplugin") | nindent 20 }}
        {{- end }}
      {{- include "openstack-cinder-csi.placement" (list . $own) | nindent 6 }}
      # A clean stop lets calls under way finish within 20 s.
      terminationGracePeriodSeconds: 30
      securityContext:
        {{- toYaml $pod | nindent 8 }}
      containers:
        - name: cinder-csi-plugin
          image: {{ quote .Installed.image }}
          imagePullPolicy: {{ .Values.csi.plugin.image.pullPolicy }}
          terminationMessagePolicy: FallbackToLogsOnError
          command: [/bin/cinder-csi-plugin]
          args:
            {{- toYaml $args | nindent 12 }}
          env:
            {{- $env := list
              (dict "name" "CLOUD_CONFIG" "value" $config.path)
              (dict "name" "CLUSTER_NAME" "value" .Values.clusterID) }}
            {{- /* The controller warns if its cloud.conf has settings that the nodes lack. */}}
            {{- with include "openstack-cinder-csi.nodeConfig" . }}{{ $env = append $env (dict "name" "NODE_CLOUD_CONF" "value" .) }}{{ end }}
            {{- include "openstack-cinder-csi.join" (list $env .Values.csi.plugin.extraEnv "name") | fromJsonArray | toYaml | nindent 12 }}
          ports:
            - name: http
              containerPort: {{ include "openstack-cinder-csi.port" $args }}
          # Healthy means that this process answers on its socket, not that the cloud answers.
          livenessProbe:
            httpGet:
              path: /healthz
              port: http
            {{- include "openstack-cinder-csi.livenessProbe" . | nindent 12 }}
          resources:
            {{- with .Values.csi.plugin.resources }}
            {{- toYaml . | nindent 12 }}
            {{- else }}
            requests:
              cpu: 20m
              memory: 64Mi
            limits:
              memory: 256Mi
            {{- end }}
          securityContext:
            {{- toYaml $driver | nindent 12 }}
          volumeMounts:
            - name: socket-dir
              mountPath: /csi
            {{- range $files.mounts }}
            - {{- toYaml . | nindent 14 }}
            {{- end }}
            {{- range $logins }}
            - {{- toYaml .mount | nindent 14 }}
            {{- end }}
        {{- range .Installed.sidecars }}
        {{- $sidecar := index $.Values.csi .name }}
        - name: csi-{{ .name }}
          image: {{ include "openstack-cinder-csi.sidecarImage" (list $ .name) | quote }}
          imagePullPolicy: {{ $sidecar.image.pullPolicy }}
          terminationMessagePolicy: FallbackToLogsOnError
          args:
            {{- toYaml .args | nindent 12 }}
          {{- with $sidecar.extraEnv }}
          env:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          resources:
            {{- with $sidecar.resources }}
            {{- toYaml . | nindent 12 }}
            {{- else }}
            requests:
              cpu: 10m
              memory: 32Mi
            limits:
              memory: 512Mi
            {{- end }}
          securityContext:
            {{- toYaml $container | nindent 12 }}
          volumeMounts:
            - name: socket-dir
              mountPath: /csi
            {{- with $logins.kubeconfig }}
            - {{- toYaml .mount | nindent 14 }}
            {{- end }}
        {{- end }}
      volumes:
        - name: socket-dir
          emptyDir: {}
        {{- range $files.volumes }}
        - {{- toYaml . | nindent 10 }}
        {{- end }}
        {{- range $logins }}
        - {{- toYaml .volume | nindent 10 }}
        {{- end }}
{{- if eq (toString $own.podDisruptionBudget.enabled) "true" }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "openstack-cinder-csi.name" . }}-controllerplugin
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "openstack-cinder-csi.labels" (list . "controllerplugin") | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "openstack-cinder-csi.selector" (list . "controllerplugin") | nindent 6 }}
{{- end }}
{{- end }}
