apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: openstack-cloud-controller-manager
  namespace: kube-system
  labels:
    k8s-app: openstack-cloud-controller-manager
spec:
  selector:
    matchLabels:
      k8s-app: openstack-cloud-controller-manager
  # One that ends soon after its start does not count as there: the next stays as it is.
  minReadySeconds: 15
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 1
  template:
    metadata:
      labels:
        k8s-app: openstack-cloud-controller-manager
    spec:
      serviceAccountName: cloud-controller-manager
      priorityClassName: system-cluster-critical
      # It must run before any pod network exists, and reach Keystone without cluster DNS.
      hostNetwork: true
      dnsPolicy: Default
      # The label's value differs: none with kubeadm, "true" with RKE2 and k3s.
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - key: node-role.kubernetes.io/control-plane
                    operator: Exists
      tolerations:
        # It is the one who lifts this taint.
        - key: node.cloudprovider.kubernetes.io/uninitialized
          value: "true"
          effect: NoSchedule
        # It writes the route for which this taint waits.
        - key: node.kubernetes.io/network-unavailable
          effect: NoSchedule
        # A node is not ready before its network is.
        - key: node.kubernetes.io/not-ready
          effect: NoSchedule
        # It lifts these when a stopped server is back, which may be the only node that it can run on.
        - key: node.cloudprovider.kubernetes.io/shutdown
          effect: NoSchedule
        # An administrator's out-of-service taint has another value, and still evicts the pod.
        - key: node.kubernetes.io/out-of-service
          value: server-deleted
          effect: NoExecute
        # How distributions keep others off these nodes, with or without a value.
        - key: node-role.kubernetes.io/control-plane
          operator: Exists
        - key: node-role.kubernetes.io/etcd
          operator: Exists
        - key: CriticalAddonsOnly
          operator: Exists
        # Cluster API removes this taint only after the node has a provider ID.
        - key: node.cluster.x-k8s.io/uninitialized
          effect: NoSchedule
        # A network plugin may taint a node until its agent runs, and the agent may wait for the node's address.
        - key: node.cilium.io/agent-not-ready
          operator: Exists
        # Other plugins have other keys. The pods stay on the control plane by its label.
        - operator: Exists
          effect: NoSchedule
      # A clean stop finishes the writes under way and gives up the leader lease within 20 s.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: openstack-cloud-controller-manager
          image: registry.example.org/underlay/openstack-cloud-controller-manager:v0.10.0
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          command: [/bin/openstack-cloud-controller-manager]
          args:
            - --cloud-config=/etc/config/cloud.conf
            - --cluster-cidr=$(CLUSTER_CIDR)
            - --cluster-name=$(CLUSTER_NAME)
            - --bind-address=127.0.0.1
            - --v=2
          envFrom:
            - configMapRef:
                name: openstack-cloud-controller-manager
          ports:
            - name: metrics
              containerPort: 10258
              hostPort: 10258
          # Healthy means that this process works, not that the cloud answers: a cloud
          # outage restarts nothing.
          livenessProbe:
            httpGet:
              scheme: HTTPS
              host: 127.0.0.1
              port: 10258
              path: /healthz
            initialDelaySeconds: 15
            periodSeconds: 10
            timeoutSeconds: 15
            failureThreshold: 6
          env:
            # The heap shrinks in time, and not by being killed.
            - {name: GOMEMLIMIT, value: 900MiB}
          resources:
            requests:
              cpu: 50m
              memory: 128Mi
            limits:
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: cloud-config
              mountPath: /etc/config
              readOnly: true
      volumes:
        # The whole folder and not a subPath: then a changed Secret reaches the running process.
        - name: cloud-config
          secret:
            secretName: cloud-config
            defaultMode: 0440
