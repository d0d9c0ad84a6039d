# One Secret for the controller manager, another for the CSI driver, which runs both of its services on every node.
# Files are mounted one by one: a changed Secret does not reach the running process.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: system:cloud-controller-manager}
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, create, update]}
  - {apiGroups: [""], resources: [events], verbs: [create, patch, update]}
  - {apiGroups: [""], resources: [nodes], verbs: ["*"]}
  - {apiGroups: [""], resources: [nodes/status, services/status], verbs: [patch]}
  - {apiGroups: [""], resources: [services], verbs: [list, patch, update, watch]}
  - {apiGroups: [""], resources: [serviceaccounts], verbs: [create, get]}
  - {apiGroups: [""], resources: [serviceaccounts/token], verbs: [create]}
  - {apiGroups: [""], resources: [persistentvolumes], verbs: ["*"]}
  - {apiGroups: [""], resources: [endpoints], verbs: [create, get, list, watch, update]}
  - {apiGroups: [""], resources: [configmaps, secrets], verbs: [get, list, watch]}
  - {apiGroups: [authentication.k8s.io], resources: [tokenreviews], verbs: [create]}
  - {apiGroups: [authorization.k8s.io], resources: [subjectaccessreviews], verbs: [create]}
---
apiVersion: v1
kind: Secret
metadata: {name: external-openstack-cloud-config, namespace: kube-system}
stringData:
  ca.cert: ${CA}
  cloud.conf: |
    [Global]
    auth-url="${AUTH_URL}"
    username="${USERNAME}"
    password="${PASSWORD}"
    region="${REGION}"
    tenant-id="${PROJECT_ID}"
    domain-name="Default"
    ca-file="/etc/kubernetes/external-openstack-cacert.pem"

    [LoadBalancer]
    enabled=true
    floating-network-id=${FLOATING_NETWORK_ID}
    lb-method=ROUND_ROBIN
    lb-provider=octavia
    subnet-id=${SUBNET_ID}
    member-subnet-id=${SUBNET_ID}
    network-id=${NETWORK_ID}
    manage-security-groups=false
    create-monitor=false
    monitor-delay=5
    monitor-max-retries=1
    monitor-timeout=3
    internal-lb=false

    [Networking]
    ipv6-support-disabled=false
    internal-network-name="${NETWORK_NAME}"
    public-network-name="public"

    [Metadata]
    search-order="configDrive,metadataService"
---
apiVersion: v1
kind: Secret
metadata: {name: cloud-config, namespace: kube-system}
stringData:
  cloud.conf: |
    [Global]
    auth-url="${AUTH_URL}"
    username="${USERNAME}"
    password="${PASSWORD}"
    region="${REGION}"
    tenant-id="${PROJECT_ID}"
    domain-name="Default"
    ca-file="/etc/kubernetes/cinder-cacert.pem"

    [BlockStorage]
    bs-version=v3
    ignore-volume-az=False
    rescan-on-resize=True
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: openstack-cloud-controller-manager, namespace: kube-system, labels: {k8s-app: openstack-cloud-controller-manager}}
spec:
  selector: {matchLabels: {k8s-app: openstack-cloud-controller-manager}}
  template:
    metadata: {labels: {k8s-app: openstack-cloud-controller-manager}}
    spec:
      hostNetwork: true
      serviceAccountName: cloud-controller-manager
      securityContext: {runAsUser: 999}
      containers:
        - name: openstack-cloud-controller-manager
          image: registry.k8s.io/provider-os/openstack-cloud-controller-manager:v1.35.0
          args:
            - /bin/openstack-cloud-controller-manager
            - --v=1
            - --cloud-config=$(CLOUD_CONFIG)
            - --cloud-provider=openstack
            - --cluster-name=cluster.local
            - --use-service-account-credentials=true
            - --bind-address=127.0.0.1
          env: [{name: CLOUD_CONFIG, value: /etc/config/cloud.conf}]
          volumeMounts:
            - {name: k8s-certs, mountPath: /etc/kubernetes/pki, readOnly: true}
            - {name: ca-certs, mountPath: /etc/ssl/certs, readOnly: true}
            - {name: cloud-config-volume, mountPath: /etc/config/cloud.conf, subPath: cloud.conf, readOnly: true}
            - {name: cloud-config-volume, mountPath: /etc/kubernetes/external-openstack-cacert.pem, subPath: ca.cert, readOnly: true}
      volumes:
        - {name: k8s-certs, hostPath: {path: /etc/kubernetes/pki, type: DirectoryOrCreate}}
        - {name: ca-certs, hostPath: {path: /etc/ssl/certs, type: DirectoryOrCreate}}
        - {name: cloud-config-volume, secret: {secretName: external-openstack-cloud-config}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: csi-cinder-controllerplugin, namespace: kube-system}
spec:
  selector: {matchLabels: {app: csi-cinder-controllerplugin}}
  template:
    metadata: {labels: {app: csi-cinder-controllerplugin}}
    spec:
      serviceAccountName: csi-cinder-controller-sa
      containers:
        - name: cinder-csi-plugin
          image: registry.k8s.io/provider-os/cinder-csi-plugin:v1.30.0
          args: [/bin/cinder-csi-plugin, --endpoint=$(CSI_ENDPOINT), --cloud-config=$(CLOUD_CONFIG), --cluster=$(CLUSTER_NAME)]
          env:
            - {name: CSI_ENDPOINT, value: "unix://csi/csi.sock"}
            - {name: CLOUD_CONFIG, value: /etc/config/cloud.conf}
            - {name: CLUSTER_NAME, value: cluster.local}
          volumeMounts:
            - {name: socket-dir, mountPath: /csi}
            - {name: secret-cinderplugin, mountPath: /etc/config, readOnly: true}
            - {name: ca-certs, mountPath: /etc/ssl/certs, readOnly: true}
            - {name: cinder-cacert, mountPath: /etc/kubernetes/cinder-cacert.pem, readOnly: true}
      volumes:
        - {name: socket-dir, emptyDir: {}}
        - {name: secret-cinderplugin, secret: {secretName: cloud-config}}
        - {name: ca-certs, hostPath: {path: /etc/ssl/certs, type: DirectoryOrCreate}}
        - {name: cinder-cacert, hostPath: {path: /etc/kubernetes/cinder-cacert.pem, type: FileOrCreate}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: csi-cinder-nodeplugin, namespace: kube-system}
spec:
  selector: {matchLabels: {app: csi-cinder-nodeplugin}}
  template:
    metadata: {labels: {app: csi-cinder-nodeplugin}}
    spec:
      hostNetwork: true
      serviceAccountName: csi-cinder-node-sa
      containers:
        - name: cinder-csi-plugin
          image: registry.k8s.io/provider-os/cinder-csi-plugin:v1.30.0
          securityContext: {privileged: true}
          args: [/bin/cinder-csi-plugin, --endpoint=$(CSI_ENDPOINT), --cloud-config=$(CLOUD_CONFIG)]
          env:
            - {name: CSI_ENDPOINT, value: "unix://csi/csi.sock"}
            - {name: CLOUD_CONFIG, value: /etc/config/cloud.conf}
          volumeMounts:
            - {name: socket-dir, mountPath: /csi}
            - {name: secret-cinderplugin, mountPath: /etc/config, readOnly: true}
            - {name: ca-certs, mountPath: /etc/ssl/certs, readOnly: true}
            - {name: cinder-cacert, mountPath: /etc/kubernetes/cinder-cacert.pem, readOnly: true}
      volumes:
        - {name: socket-dir, hostPath: {path: /var/lib/kubelet/plugins/cinder.csi.openstack.org, type: DirectoryOrCreate}}
        - {name: secret-cinderplugin, secret: {secretName: cloud-config}}
        - {name: ca-certs, hostPath: {path: /etc/ssl/certs, type: DirectoryOrCreate}}
        - {name: cinder-cacert, hostPath: {path: /etc/kubernetes/cinder-cacert.pem, type: FileOrCreate}}
