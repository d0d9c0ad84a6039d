{{- include "openstack-cinder-csi.defaults" . -}}
{{- if ne .Values.hosted.cluster "management" -}}
{{- $own := .Values.csi.plugin.nodePlugin -}}
{{- $kubelet := $own.kubeletDir | trimSuffix "/" -}}
{{- $plugin := printf "%s/plugins/cinder.csi.openstack.org" $kubelet -}}
{{- $config := include "openstack-cinder-csi.nodeConfig" . -}}
{{- $name := printf "%s-nodeplugin" (include "openstack-cinder-csi.name" .) -}}
{{- /* Where something of the user's own brings /etc/config, such as an injector, this stays beside it. */ -}}
{{- $folder := or (eq (toString .Values.secret.enabled) "true") (eq (toString .Values.secret.hostMount) "true") | ternary "/etc/config" "/etc/node-config" -}}
{{- $shared := include "openstack-cinder-csi.nodesShare" . -}}
{{- $path := empty $shared | ternary (print $folder "/cloud.conf") (include "openstack-cinder-csi.cloudConfig" . | fromJson).path -}}
{{- $args := list
  "--endpoint=unix:///csi/csi.sock"
  (printf "--cloud-config=%s" $path)
  "--provide-controller-service=false"
  "--self-register"
  "--registration-folder=/registration"
  (printf "--kubelet-registration-path=%s/csi.sock" $plugin)
  "--http-endpoint=127.0.0.1:9809" -}}
{{- if .Installed.nodesWithoutTopology }}{{ $args = append $args "--with-topology=false" }}{{ end -}}
{{- $args = include "openstack-cinder-csi.args" (list . "nodePlugin" $args) | fromJsonArray -}}
{{- include "openstack-cinder-csi.checkRemovedFlags" (list . .Installed.nodes $args) -}}
{{- $port := include "openstack-cinder-csi.port" $args -}}
{{- $mounts := list
  (dict "name" "socket-dir" "mountPath" "/csi")
  (dict "name" "registration-dir" "mountPath" "/registration")
  (dict "name" "kubelet-dir" "mountPath" $kubelet "mountPropagation" "Bidirectional")
  (dict "name" "pods-probe-dir" "mountPath" "/dev")
  (dict "name" "temporary" "mountPath" "/tmp") -}}
{{- $extras := include "openstack-cinder-csi.nodeExtras" . | fromJson -}}
{{- $volumes := $extras.volumes -}}
{{- if not $shared -}}
{{- $volumes = prepend $volumes (dict "name" "config" "configMap" (dict "name" $name)) -}}
{{- $mounts = append $mounts (dict "name" "config" "mountPath" $folder "readOnly" true) -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ quote $name }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "openstack-cinder-csi.labels" (list . "nodeplugin") | nindent 4 }}
data:
  {{- dict "cloud.conf" $config | toYaml | nindent 2 }}
---
{{ end -}}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ quote $name }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "openstack-cinder-csi.labels" (list . "nodeplugin") | nindent 4 }}
  {{- with .Values.commonAnnotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "openstack-cinder-csi.selector" (list . "nodeplugin") | nindent 6 }}
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      # No volume is unmounted by an update; new ones wait for the seconds that it takes.
      maxUnavailable: 10%
  template:
    metadata:
      {{- $checksum := dict "checksum/config" (sha256sum $config) }}
      {{- include "openstack-cinder-csi.podMetadata" (list . "nodeplugin" (dict "podLabels" $own.podLabels "podAnnotations" (merge $checksum ($own.podAnnotations | default dict)))) | nindent 6 }}
    spec:
      serviceAccountName: csi-cinder-node-sa
      {{- /* An injector that brings cloud.conf logs in with the pod's token. */}}
      automountServiceAccountToken: {{ or (and $shared (or $own.podAnnotations .Values.commonAnnotations)) (include "openstack-cinder-csi.nodesKeepInjector" .) | empty | not }}
      {{- with include "openstack-cinder-csi.priorityClass" (list . $own "system-node-critical") }}
      priorityClassName: {{ quote . }}
      {{- end }}
      # The metadata service answers the node, not every pod network.
      hostNetwork: true
      dnsPolicy: {{ $own.dnsPolicy }}
      {{- with $own.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- include "openstack-cinder-csi.placement" (list . $own) | nindent 6 }}
      terminationGracePeriodSeconds: 30
      {{- with $own.podSecurityContext }}
      securityContext:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: cinder-csi-plugin
          image: {{ quote .Installed.image }}
          imagePullPolicy: {{ .Values.csi.plugin.image.pullPolicy }}
          terminationMessagePolicy: FallbackToLogsOnError
          command: [/bin/cinder-csi-plugin]
          args:
            {{- toYaml $args | nindent 12 }}
          {{- /* mount records options such as _netdev in this file, and fails if its default location is read-only. */}}
          {{- $env := list (dict "name" "LIBMOUNT_UTAB" "value" "/tmp/utab") }}
          env:
            {{- include "openstack-cinder-csi.join" (list $env $extras.env "name") | fromJsonArray | toYaml | nindent 12 }}
          ports:
            - name: health
              containerPort: {{ $port }}
              hostPort: {{ $port }}
          livenessProbe:
            httpGet:
              host: 127.0.0.1
              path: /healthz
              port: {{ $port }}
            {{- include "openstack-cinder-csi.livenessProbe" . | nindent 12 }}
          resources:
            {{- with .Values.csi.plugin.resources }}
            {{- toYaml . | nindent 12 }}
            {{- else }}
            requests:
              cpu: 10m
              memory: 32Mi
            {{- end }}
          # It mounts filesystems and opens devices.
          securityContext:
            privileged: true
            readOnlyRootFilesystem: true
          volumeMounts:
            {{- include "openstack-cinder-csi.join" (list $mounts $extras.mounts "mountPath") | fromJsonArray | toYaml | nindent 12 }}
      volumes:
        - name: socket-dir
          hostPath:
            path: {{ $plugin }}
            type: DirectoryOrCreate
        - name: registration-dir
          hostPath:
            path: {{ $kubelet }}/plugins_registry
            type: Directory
        - name: kubelet-dir
          hostPath:
            path: {{ $kubelet }}
            type: Directory
        - name: pods-probe-dir
          hostPath:
            path: /dev
            type: Directory
        - name: temporary
          emptyDir: {}
        {{- range $volumes }}
        - {{- toYaml . | nindent 10 }}
        {{- end }}
{{- end }}
