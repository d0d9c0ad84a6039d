{{- include "openstack-cloud-controller-manager.defaults" . -}}
{{- if ne .Values.hosted.cluster "workload" -}}
{{- $args := include "openstack-cloud-controller-manager.args" . | fromJsonArray -}}
{{- include "openstack-cloud-controller-manager.checkRemovedFlags" (list . .Installed.workload $args) -}}
{{- $config := get .Installed.secret.write "cloud.conf" -}}
{{- $port := include "openstack-cloud-controller-manager.arg" (list $args "secure-port") | default "10258" -}}
{{- $address := include "openstack-cloud-controller-manager.arg" (list $args "bind-address") -}}
{{- $everywhere := has $address (list "" "0.0.0.0" "::") -}}
{{- $resources := .Values.resources | default (dict "requests" (dict "cpu" "50m" "memory" "128Mi") "limits" (dict "memory" "1Gi")) -}}
{{- $pod := .Values.podSecurityContext | default (dict "runAsNonRoot" true "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532 "seccompProfile" (dict "type" "RuntimeDefault")) -}}
{{- $env := list (dict "name" "CLOUD_CONFIG" "value" "/etc/config/cloud.conf") (dict "name" "CLUSTER_NAME" "value" .Values.cluster.name) -}}
{{- if eq (toString .Values.regionalProviderIDs) "true" }}{{ $env = append $env (dict "name" "OS_CCM_REGIONAL" "value" "true") }}{{ end -}}
{{- with include "openstack-cloud-controller-manager.heap" (($resources.limits | default dict).memory | default "") }}{{ $env = append $env (dict "name" "GOMEMLIMIT" "value" .) }}{{ end -}}
{{- $mounts := .Values.extraVolumeMounts | default list -}}
{{- $volumes := .Values.extraVolumes | default list -}}
{{- /* Older charts brought these volumes, and mounts of them may be left in values. */ -}}
{{- $known := dict "flexvolume-dir" "/usr/libexec/kubernetes/kubelet-plugins/volume/exec" "k8s-certs" "/etc/kubernetes/pki" "ca-certs" "/etc/ssl/certs" -}}
{{- /* They mounted the certificates of the host by default, which cloud.conf or an argument may name. */ -}}
{{- $certificates := get $known "k8s-certs" -}}
{{- $needed := contains (print $certificates "/") (print $config (toJson $args) (toJson .Values.extraEnv)) -}}
{{- range $mounts -}}
  {{- if or (eq .name "k8s-certs") (hasPrefix $certificates .mountPath) (hasPrefix .mountPath $certificates) }}{{ $needed = false }}{{ end -}}
{{- end -}}
{{- if $needed }}{{ $mounts = append $mounts (dict "name" "k8s-certs" "mountPath" $certificates "readOnly" true) }}{{ end -}}
{{- range $mounts -}}
  {{- $names := list }}{{ range $volumes }}{{ $names = append $names .name }}{{ end -}}
  {{- if and (hasKey $known .name) (not (has .name $names)) -}}
    {{- $volumes = append $volumes (dict "name" .name "hostPath" (dict "path" (get $known .name))) -}}
  {{- end -}}
{{- end -}}
{{- if eq (toString .Values.secret.enabled) "true" -}}
  {{- $secret := dict "secretName" .Values.secret.name -}}
  {{- if $pod.fsGroup }}{{ $_ := set $secret "defaultMode" 288 }}{{ end -}}
  {{- $mounts = prepend $mounts (dict "name" "cloud-config-volume" "mountPath" "/etc/config" "readOnly" true) -}}
  {{- $volumes = prepend $volumes (dict "name" "cloud-config-volume" "secret" $secret) -}}
{{- end -}}
{{- range include "openstack-cloud-controller-manager.logins" . | fromJson -}}
  {{- $mounts = append $mounts .mount -}}
  {{- $volumes = append $volumes .volume -}}
{{- end -}}
{{- $hosted := eq .Values.hosted.cluster "management" -}}
{{- $role := "node-role.kubernetes.io/control-plane" -}}
{{- $onHost := eq (toString .Values.hostNetwork) "true" -}}
{{- $deployment := eq .Values.kind "Deployment" -}}
{{- $metadata := include "openstack-cloud-controller-manager.metadata" (list . (include "openstack-cloud-controller-manager.name" .) .Release.Namespace nil) | fromYaml -}}
{{- $_ := set $metadata "annotations" (include "openstack-cloud-controller-manager.annotations" . | fromYaml) -}}
{{- include "openstack-cloud-controller-manager.comments" . -}}
apiVersion: apps/v1
kind: {{ .Values.kind }}
metadata:
  {{- toYaml $metadata | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "openstack-cloud-controller-manager.selector" . | nindent 6 }}
  # A pod that ends soon after its start does not count as there: the next one stays as it is.
  minReadySeconds: 15
  {{- if $deployment }}
  replicas: {{ int .Values.replicaCount }}
  # An old pod goes first: the new one may need its node.
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 0
      maxUnavailable: 1
  {{- else }}
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 1
  {{- end }}
  template:
    metadata:
      labels:
        {{- $labels := include "openstack-cloud-controller-manager.selector" . | fromYaml }}
        {{- $labels = merge $labels (dict "chart" (include "openstack-cloud-controller-manager.chart" .) "heritage" .Release.Service) (.Values.podLabels | default dict) }}
        {{- toYaml $labels | nindent 8 }}
      annotations:
        {{- $checksum := dict "checksum/config" (toJson (list .Values.cloudConfig .Values.cloudConfigContents) | sha256sum) }}
        {{- toYaml (merge (dict) (.Values.podAnnotations | default dict) (.Values.commonAnnotations | default dict) $checksum) | nindent 8 }}
    spec:
      serviceAccountName: {{ .Values.serviceAccountName | quote }}
      {{- if $hosted }}
      automountServiceAccountToken: false
      {{- end }}
      {{- with .Values.priorityClassName | default (ternary "" "system-cluster-critical" $hosted) }}
      priorityClassName: {{ quote . }}
      {{- end }}
      {{- if $onHost }}
      # It must run before any pod network exists.
      hostNetwork: true
      {{- end }}
      dnsPolicy: {{ .Values.dnsPolicy }}
      {{- $affinity := deepCopy (.Values.affinity | default dict) }}
      {{- $required := "requiredDuringSchedulingIgnoredDuringExecution" }}
      {{- $choosesNodes := or (hasKey .Values.nodeSelector $role) (get ($affinity.nodeAffinity | default dict) $required) }}
      {{- $requiresRole := and (eq (toString .Values.controlPlaneOnly) "true") (not $choosesNodes) }}
      {{- if $requiresRole }}
        {{- /* The label's value differs: none with kubeadm, "true" with RKE2 and k3s. */}}
        {{- $terms := list (dict "matchExpressions" (list (dict "key" $role "operator" "Exists"))) }}
        {{- $_ = set $affinity "nodeAffinity" (set ($affinity.nodeAffinity | default dict) $required (dict "nodeSelectorTerms" $terms)) }}
      {{- end }}
      {{- if and $deployment $onHost }}
        {{- /* Two pods on one node would need the same ports of the host. */}}
        {{- $apart := $affinity.podAntiAffinity | default dict }}
        {{- $own := dict "matchLabels" (include "openstack-cloud-controller-manager.selector" . | fromYaml) }}
        {{- $terms := append (get $apart $required | default list) (dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $own) }}
        {{- $_ = set $affinity "podAntiAffinity" (set $apart $required $terms) }}
      {{- end }}
      {{- with $affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- $selector := dict }}
      {{- range $name, $value := .Values.nodeSelector }}{{ if not (kindIs "invalid" $value) }}{{ $_ := set $selector $name $value }}{{ end }}{{ end }}
      {{- with $selector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- if $hosted }}
      tolerations: {{ toJson .Values.tolerations }}
      {{- else }}
      tolerations:
        # This controller lifts them: the first for each node, the others by the route for which a node waits.
        - key: node.cloudprovider.kubernetes.io/uninitialized
          value: "true"
          effect: NoSchedule
        - key: node.kubernetes.io/network-unavailable
          effect: NoSchedule
        - key: node.kubernetes.io/not-ready
          effect: NoSchedule
        # It lifts these when a stopped server is back, which may be the only node that it can run on.
        - key: node.cloudprovider.kubernetes.io/shutdown
          effect: NoSchedule
        # An administrator's out-of-service taint has another value, and still evicts the pod.
        - key: node.kubernetes.io/out-of-service
          value: server-deleted
          effect: NoExecute
        {{- with .Values.tolerations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        # Cluster API removes this taint only after the node has a provider ID.
        - key: node.cluster.x-k8s.io/uninitialized
          effect: NoSchedule
        # A network plugin may taint a node until its agent runs, and the agent may wait for the node's address.
        - key: node.cilium.io/agent-not-ready
          operator: Exists
        {{- $onControlPlane := or $requiresRole (pick $selector $role "node-role.kubernetes.io/controlplane" "node-role.kubernetes.io/master") }}
        {{- /* With this toleration, the pod of a Deployment would return to a node that is drained or unreachable. */}}
        {{- if and $onControlPlane (not $deployment) }}
        # Other plugins have other keys. The pods stay on the control plane by its label.
        - operator: Exists
          effect: NoSchedule
        {{- end }}
      {{- end }}
      # A clean stop finishes the writes under way and gives up the leader lease within 20 s.
      terminationGracePeriodSeconds: 30
      securityContext:
        {{- toYaml $pod | nindent 8 }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ kindIs "map" . | ternary (get (kindIs "map" . | ternary . dict) "name") . | quote }}
        {{- end }}
      {{- end }}
      {{- with .Values.hostAliases }}
      hostAliases:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.extraInitContainers }}
      initContainers:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: openstack-cloud-controller-manager
          image: {{ quote .Installed.image }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          terminationMessagePolicy: FallbackToLogsOnError
          command: [/bin/openstack-cloud-controller-manager]
          args:
            {{- toYaml $args | nindent 12 }}
          env:
            {{- include "openstack-cloud-controller-manager.join" (list $env .Values.extraEnv "name") | fromJsonArray | toYaml | nindent 12 }}
          {{- if ne $port "0" }}
          ports:
            - name: http
              containerPort: {{ $port }}
              {{- if $onHost }}
              hostPort: {{ $port }}
              {{- end }}
          {{- end }}
          {{- if .Values.livenessProbe }}
          livenessProbe:
            {{- toYaml .Values.livenessProbe | nindent 12 }}
          {{- else if and (ne $port "0") (regexMatch "^[0-9a-f.:]*$" $address) (or $onHost $everywhere) }}
          # Healthy means that this process works, not that the cloud answers: a cloud outage restarts nothing.
          livenessProbe:
            httpGet:
              scheme: HTTPS
              {{- if $onHost }}
              host: {{ $everywhere | ternary "127.0.0.1" $address | quote }}
              {{- end }}
              port: {{ $port }}
              path: /healthz
            initialDelaySeconds: 15
            periodSeconds: 10
            timeoutSeconds: 15
            failureThreshold: 6
          {{- end }}
          {{- with .Values.readinessProbe }}
          readinessProbe:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          resources:
            {{- toYaml $resources | nindent 12 }}
          securityContext:
            {{- $restricted := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) }}
            {{- include "openstack-cloud-controller-manager.securityContext" (list $restricted .Values.securityContext $pod .Values.podSecurityContext) | fromJson | toYaml | nindent 12 }}
          {{- with $mounts }}
          volumeMounts:
            {{- toYaml . | nindent 12 }}
          {{- end }}
      {{- with $volumes }}
      volumes:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
