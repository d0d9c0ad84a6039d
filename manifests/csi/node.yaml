# The node service: one container on every node, without credentials and without a
# registrar beside it.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: csi-cinder-nodeplugin
  namespace: kube-system
  labels:
    app: csi-cinder-nodeplugin
spec:
  selector:
    matchLabels:
      app: csi-cinder-nodeplugin
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      # No volume is unmounted by an update; new ones wait for the seconds that it takes.
      maxUnavailable: 10%
  template:
    metadata:
      labels:
        app: csi-cinder-nodeplugin
    spec:
      serviceAccountName: csi-cinder-node-sa
      automountServiceAccountToken: false
      priorityClassName: system-node-critical
      # The metadata service answers the node, not every pod network.
      hostNetwork: true
      dnsPolicy: Default
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - operator: Exists
      terminationGracePeriodSeconds: 30
      containers:
        - name: cinder-csi-plugin
          image: registry.example.org/underlay/cinder-csi-plugin:v0.10.0
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          command: [/bin/cinder-csi-plugin]
          args:
            - --endpoint=unix:///csi/csi.sock
            - --cloud-config=/etc/config/cloud.conf
            - --provide-controller-service=false
            - --self-register
            - --registration-folder=/registration
            - --kubelet-registration-path=/var/lib/kubelet/plugins/cinder.csi.openstack.org/csi.sock
            - --http-endpoint=127.0.0.1:9809
            - --v=2
          # mount records options such as _netdev in this file, and fails if its default location is read-only.
          env:
            - name: LIBMOUNT_UTAB
              value: /tmp/utab
          ports:
            - name: health
              containerPort: 9809
              hostPort: 9809
          livenessProbe:
            httpGet:
              host: 127.0.0.1
              path: /healthz
              port: 9809
            initialDelaySeconds: 10
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 5
          # No limit of memory: the check of a large filesystem runs in this container.
          resources:
            requests:
              cpu: 10m
              memory: 32Mi
          # It mounts filesystems and opens devices.
          securityContext:
            privileged: true
            readOnlyRootFilesystem: true
          volumeMounts:
            - name: plugin
              mountPath: /csi
            - name: registration
              mountPath: /registration
            - name: kubelet
              mountPath: /var/lib/kubelet
              mountPropagation: Bidirectional
            - name: devices
              mountPath: /dev
            - name: config
              mountPath: /etc/config
              readOnly: true
            # Where the configuration drive is mounted while it is read.
            - name: temporary
              mountPath: /tmp
      volumes:
        - name: plugin
          hostPath:
            path: /var/lib/kubelet/plugins/cinder.csi.openstack.org
            type: DirectoryOrCreate
        - name: registration
          hostPath:
            path: /var/lib/kubelet/plugins_registry
            type: Directory
        - name: kubelet
          hostPath:
            path: /var/lib/kubelet
            type: Directory
        - name: devices
          hostPath:
            path: /dev
            type: Directory
        - name: config
          configMap:
            name: cinder-csi-node
        - name: temporary
          emptyDir: {}
