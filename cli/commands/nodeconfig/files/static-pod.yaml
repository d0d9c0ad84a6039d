# A static pod for one control-plane node. The kubelet starts it from
# /etc/kubernetes/manifests; what it reads lies in one folder of the node, owned by
# user 65532: cloud.conf and kubeconfig (docs/how-to/deploy-without-helm.md).
apiVersion: v1
kind: Pod
metadata:
  name: openstack-cloud-controller-manager
  namespace: kube-system
  labels:
    component: cloud-controller-manager
    tier: control-plane
spec:
  priorityClassName: system-node-critical
  hostNetwork: true
  dnsPolicy: Default
  # A clean stop finishes the writes under way and gives up the leader lease within 20 s.
  terminationGracePeriodSeconds: 30
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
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
        - --kubeconfig=/etc/config/kubeconfig
        - --authentication-kubeconfig=/etc/config/kubeconfig
        - --authorization-kubeconfig=/etc/config/kubeconfig
        # The CIDR as kube-controller-manager has it. Load balancers are named after the name:
        # where openstack-cloud-controller-manager ran before, it must be that one's.
        - --cluster-cidr=10.244.0.0/16
        - --cluster-name=kubernetes
        - --bind-address=127.0.0.1
        - --v=2
      ports:
        - name: metrics
          containerPort: 10258
          hostPort: 10258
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
        - name: config
          mountPath: /etc/config
          readOnly: true
  volumes:
    - name: config
      hostPath:
        path: /etc/kubernetes/openstack-cloud-controller-manager
        type: Directory
