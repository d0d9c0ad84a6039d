# The controller: the driver beside the sidecars of Kubernetes, which elect a leader
# each. All state is in the cloud, so any replica may do any work.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: csi-cinder-controllerplugin
  namespace: kube-system
  labels:
    app: csi-cinder-controllerplugin
spec:
  replicas: 2
  selector:
    matchLabels:
      app: csi-cinder-controllerplugin
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 1
      maxSurge: 0
  template:
    metadata:
      labels:
        app: csi-cinder-controllerplugin
    spec:
      serviceAccountName: csi-cinder-controller-sa
      priorityClassName: system-cluster-critical
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app: csi-cinder-controllerplugin
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - key: node-role.kubernetes.io/control-plane
          effect: NoSchedule
      # A clean stop lets calls under way finish within 20 s.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: cinder-csi-plugin
          image: registry.example.org/underlay/cinder-csi-plugin:v0.10.0
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          command: [/bin/cinder-csi-plugin]
          args:
            - --endpoint=unix:///csi/csi.sock
            - --cloud-config=/etc/config/cloud.conf
            - --cluster=$(CLUSTER_NAME)
            - --provide-node-service=false
            - --http-endpoint=:9808
            - --v=2
          # The controller warns if its cloud.conf has settings that the nodes lack.
          env:
            - name: NODE_CLOUD_CONF
              valueFrom:
                configMapKeyRef:
                  name: cinder-csi-node
                  key: cloud.conf
                  optional: true
          envFrom:
            - configMapRef:
                name: cinder-csi
          ports:
            - name: metrics
              containerPort: 9808
          # Healthy means that this process answers on its socket, not that the cloud
          # answers: a cloud outage restarts nothing.
          livenessProbe:
            httpGet:
              path: /healthz
              port: metrics
            initialDelaySeconds: 10
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 5
          resources:
            requests:
              cpu: 20m
              memory: 64Mi
            limits:
              memory: 256Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: socket
              mountPath: /csi
            - name: cloud-config
              mountPath: /etc/config
              readOnly: true
        # Claims become volumes. The metadata tell a volume's claim, for --pvc-annotations and events.
        - name: csi-provisioner
          image: registry.k8s.io/sig-storage/csi-provisioner:v6.4.1
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election
            - --default-fstype=ext4
            - --extra-create-metadata
            - --timeout=3m
            - --retry-interval-max=30s
            - --worker-threads=100
            - --kube-api-qps=100
            - --kube-api-burst=200
          resources:
            requests:
              cpu: 10m
              memory: 32Mi
            limits:
              memory: 512Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: socket
              mountPath: /csi
        # Volumes are attached where Pods are. One that somebody else detached is attached again when the
        # attacher compares, for which it lists all volumes of the project, other clusters' too: by default
        # each minute.
        - name: csi-attacher
          image: registry.k8s.io/sig-storage/csi-attacher:v4.13.1
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election
            - --timeout=3m
            - --retry-interval-max=15s
            - --reconcile-sync=10m
            - --worker-threads=100
            - --kube-api-qps=100
            - --kube-api-burst=200
          resources:
            requests:
              cpu: 10m
              memory: 32Mi
            limits:
              memory: 512Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: socket
              mountPath: /csi
        # Claims that ask for more get it, and for another VolumeAttributesClass too.
        - name: csi-resizer
          image: registry.k8s.io/sig-storage/csi-resizer:v2.3.1
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election
            - --timeout=3m
            - --retry-interval-max=30s
            - --handle-volume-inuse-error=false
            - --workers=100
            - --kube-api-qps=100
            - --kube-api-burst=200
          resources:
            requests:
              cpu: 10m
              memory: 32Mi
            limits:
              memory: 512Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: socket
              mountPath: /csi
        # Snapshots. It needs the CRDs and the controller of external-snapshotter: leave this container out where
        # the cluster has none.
        - name: csi-snapshotter
          image: registry.k8s.io/sig-storage/csi-snapshotter:v8.7.1
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election
            - --timeout=3m
            - --retry-interval-max=30s
            - --extra-create-metadata
            - --worker-threads=100
            - --kube-api-qps=100
            - --kube-api-burst=200
          resources:
            requests:
              cpu: 10m
              memory: 32Mi
            limits:
              memory: 512Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: socket
              mountPath: /csi
      volumes:
        - name: socket
          emptyDir: {}
        # The whole folder and not a subPath: then a changed Secret reaches the running process.
        - name: cloud-config
          secret:
            secretName: cloud-config
            defaultMode: 0440
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: csi-cinder-controllerplugin
  namespace: kube-system
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: csi-cinder-controllerplugin
