# The DaemonSet has a name of its own. One Secret serves all, and every credential is in it, empty or not.
apiVersion: v1
kind: Secret
metadata: {name: openstack-project, namespace: kube-system}
stringData:
  cloud.config: |
    [global]
    auth-url="${AUTH_URL}"
    username="${USERNAME}"
    password="${PASSWORD}"
    region="${REGION}"
    tenant-id="${PROJECT_ID}"
    tenant-name="${PROJECT_NAME}"
    domain-name="Default"
    domain-id=""
    application-credential-id=""
    application-credential-secret=""

    [LoadBalancer]
    floating-network-id=${FLOATING_NETWORK_ID}
    lb-method=ROUND_ROBIN
    lb-provider=octavia
    use-octavia=true
    manage-security-groups=true
    enable-ingress-hostname=false
    ingress-hostname-suffix=nip.io

    create-monitor=yes
    monitor-delay=15s
    monitor-timeout=10s
    monitor-max-retries=3

    [BlockStorage]
    bs-version=v3
    ignore-volume-az=false
    ignore-volume-microversion=false
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: openstack-cloud-provider, namespace: kube-system, labels: {k8s-app: openstack-cloud-provider, k8s-addon: openstack.addons.k8s.io}}
spec:
  selector: {matchLabels: {name: openstack-cloud-provider}}
  template:
    metadata: {labels: {name: openstack-cloud-provider}}
    spec:
      hostNetwork: true
      priorityClassName: system-node-critical
      serviceAccountName: cloud-controller-manager
      securityContext: {runAsUser: 1001}
      containers:
        - name: openstack-cloud-controller-manager
          image: registry.k8s.io/provider-os/openstack-cloud-controller-manager:v1.35.0
          args:
            - /bin/openstack-cloud-controller-manager
            - --leader-elect=true
            - --node-status-update-frequency=1h0m0s
            - --v=2
            - --cloud-provider=openstack
            - --use-service-account-credentials=true
            - --cloud-config=/etc/kubernetes/cloud.config
          volumeMounts:
            - {name: cloudconfig, mountPath: /etc/kubernetes, readOnly: true}
            - {name: etc-ssl-certs, mountPath: /etc/ssl/certs, readOnly: true}
      volumes:
        - {name: cloudconfig, secret: {secretName: openstack-project}}
        - {name: etc-ssl-certs, hostPath: {path: /etc/ssl/certs, type: DirectoryOrCreate}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: csi-cinder-controllerplugin, namespace: kube-system, labels: {k8s-addon: storage-openstack.addons.k8s.io}}
spec:
  selector: {matchLabels: {app: csi-cinder-controllerplugin}}
  template:
    metadata: {labels: {app: csi-cinder-controllerplugin}}
    spec:
      serviceAccountName: csi-cinder-controller-sa
      containers:
        - name: cinder-csi-plugin
          image: registry.k8s.io/provider-os/cinder-csi-plugin:v1.35.0
          args: [/bin/cinder-csi-plugin, --endpoint=$(CSI_ENDPOINT), --cloud-config=$(CLOUD_CONFIG), --cluster=$(CLUSTER_NAME), --http-endpoint=:9809]
          env:
            - {name: CSI_ENDPOINT, value: "unix://csi/csi.sock"}
            - {name: CLOUD_CONFIG, value: /etc/kubernetes/cloud.config}
            - {name: CLUSTER_NAME, value: kubernetes}
          volumeMounts:
            - {name: socket-dir, mountPath: /csi}
            - {name: cloudconfig, mountPath: /etc/kubernetes, readOnly: true}
      volumes:
        - {name: socket-dir, emptyDir: {}}
        - {name: cloudconfig, secret: {secretName: openstack-project}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: csi-cinder-nodeplugin, namespace: kube-system, labels: {k8s-addon: storage-openstack.addons.k8s.io}}
spec:
  selector: {matchLabels: {app: csi-cinder-nodeplugin}}
  template:
    metadata: {labels: {app: csi-cinder-nodeplugin}}
    spec:
      hostNetwork: true
      serviceAccountName: csi-cinder-node-sa
      containers:
        - name: cinder-csi-plugin
          image: registry.k8s.io/provider-os/cinder-csi-plugin:v1.35.0
          securityContext: {privileged: true, runAsUser: 0}
          args: [/bin/cinder-csi-plugin, --endpoint=$(CSI_ENDPOINT), --cloud-config=$(CLOUD_CONFIG), --http-endpoint=:9809]
          env:
            - {name: CSI_ENDPOINT, value: "unix://csi/csi.sock"}
            - {name: CLOUD_CONFIG, value: /etc/kubernetes/cloud.config}
          volumeMounts:
            - {name: socket-dir, mountPath: /csi}
            - {name: cloudconfig, mountPath: /etc/kubernetes, readOnly: true}
      volumes:
        - {name: socket-dir, hostPath: {path: /var/lib/kubelet/plugins/cinder.csi.openstack.org, type: DirectoryOrCreate}}
        - {name: cloudconfig, secret: {secretName: openstack-project}}
