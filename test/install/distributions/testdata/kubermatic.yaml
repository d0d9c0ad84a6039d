# The controller manager runs in the user cluster's namespace of another cluster, the seed, by a client certificate.
# All programs trust the authorities of SSL_CERT_FILE.
apiVersion: v1
kind: Namespace
metadata: {name: cluster-h7x9k2mq4d}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: cloud-controller-manager, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: cloud-controller-manager}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects:
  - {apiGroup: rbac.authorization.k8s.io, kind: User, name: system:cloud-controller-manager}
  - {kind: ServiceAccount, name: cloud-controller-manager, namespace: kube-system}
---
apiVersion: v1
kind: Secret
metadata: {name: cloud-controller-manager-kubeconfig, namespace: cluster-h7x9k2mq4d}
stringData: {kubeconfig: "${KUBECONFIG system:cloud-controller-manager}"}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: ca-bundle, namespace: cluster-h7x9k2mq4d}
data: {ca-bundle.pem: "${CA}"}
---
apiVersion: v1
kind: Secret
metadata: {name: cloud-config, namespace: cluster-h7x9k2mq4d}
stringData:
  config: |
    [Global]
    auth-url = "${AUTH_URL}"
    region = "${REGION}"
    username = "${USERNAME}"
    password = "${PASSWORD}"
    tenant-name = "${PROJECT_NAME}"
    tenant-id = "${PROJECT_ID}"
    domain-name = "Default"

    [LoadBalancer]
    manage-security-groups = true
    lb-version = "v2"
    lb-provider = ""
    subnet-id = ""
    floating-network-id = "${FLOATING_NETWORK_ID}"
    lb-method = "ROUND_ROBIN"
    use-octavia = true

    [BlockStorage]
    ignore-volume-az = false
    trust-device-path = false
    bs-version = "auto"
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: openstack-cloud-controller-manager, namespace: cluster-h7x9k2mq4d, labels: {app: openstack-cloud-controller-manager}}
spec:
  selector: {matchLabels: {app: openstack-cloud-controller-manager}}
  template:
    metadata: {labels: {app: openstack-cloud-controller-manager}}
    spec:
      automountServiceAccountToken: false
      containers:
        - name: cloud-controller-manager
          image: registry.k8s.io/provider-os/openstack-cloud-controller-manager:v1.36.0
          command: [/bin/openstack-cloud-controller-manager]
          args: [--kubeconfig=/etc/kubernetes/kubeconfig/kubeconfig, --v=1, --cloud-config=/etc/kubernetes/cloud/config, --cloud-provider=openstack, --cluster-name, h7x9k2mq4d]
          env: [{name: SSL_CERT_FILE, value: /etc/kubermatic/certs/ca-bundle.pem}]
          securityContext: {runAsUser: 1001}
          volumeMounts:
            - {name: cloud-controller-manager-kubeconfig, mountPath: /etc/kubernetes/kubeconfig, readOnly: true}
            - {name: ca-bundle, mountPath: /etc/kubermatic/certs, readOnly: true}
            - {name: cloud-config, mountPath: /etc/kubernetes/cloud, readOnly: true}
      volumes:
        - {name: cloud-controller-manager-kubeconfig, secret: {secretName: cloud-controller-manager-kubeconfig}}
        - {name: ca-bundle, configMap: {name: ca-bundle}}
        - {name: cloud-config, secret: {secretName: cloud-config}}
---
apiVersion: v1
kind: Secret
metadata: {name: cloud-config-csi, namespace: kube-system}
stringData:
  config: |
    [Global]
    auth-url = "${AUTH_URL}"
    region = "${REGION}"
    username = "${USERNAME}"
    password = "${PASSWORD}"
    tenant-name = "${PROJECT_NAME}"
    tenant-id = "${PROJECT_ID}"
    domain-name = "Default"

    [LoadBalancer]
    manage-security-groups = true
    lb-version = "v2"
    lb-provider = ""
    subnet-id = ""
    floating-network-id = "${FLOATING_NETWORK_ID}"
    lb-method = "ROUND_ROBIN"
    use-octavia = true

    [BlockStorage]
    ignore-volume-az = false
    trust-device-path = false
    bs-version = "auto"
---
apiVersion: v1
kind: ConfigMap
metadata: {name: ca-bundle, namespace: kube-system}
data: {ca-bundle.pem: "${CA}"}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: openstack-cinder-csi-controllerplugin, namespace: kube-system, labels: {app: openstack-cinder-csi, component: controllerplugin, release: csi}}
spec:
  selector: {matchLabels: {app: openstack-cinder-csi, component: controllerplugin, release: csi}}
  template:
    metadata: {labels: {app: openstack-cinder-csi, component: controllerplugin, release: csi}}
    spec:
      serviceAccountName: csi-cinder-controller-sa
      containers:
        - name: cinder-csi-plugin
          image: registry.k8s.io/provider-os/cinder-csi-plugin:v1.36.0
          args: [/bin/cinder-csi-plugin, -v=2, --endpoint=$(CSI_ENDPOINT), --cloud-config=$(CLOUD_CONFIG), --cluster=$(CLUSTER_NAME), --provide-node-service=false]
          env:
            - {name: CSI_ENDPOINT, value: "unix://csi/csi.sock"}
            - {name: CLOUD_CONFIG, value: /etc/config/config}
            - {name: CLUSTER_NAME, value: h7x9k2mq4d}
            - {name: SSL_CERT_FILE, value: /etc/kubermatic/certs/ca-bundle.pem}
          volumeMounts:
            - {name: socket-dir, mountPath: /csi}
            - {name: ca-bundle, mountPath: /etc/kubermatic/certs, readOnly: true}
            - {name: cloud-config, mountPath: /etc/config, readOnly: true}
      volumes:
        - {name: socket-dir, emptyDir: {}}
        - {name: cloud-config, secret: {secretName: cloud-config-csi}}
        - {name: ca-bundle, configMap: {name: ca-bundle}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: openstack-cinder-csi-nodeplugin, namespace: kube-system, labels: {app: openstack-cinder-csi, component: nodeplugin, release: csi}}
spec:
  selector: {matchLabels: {app: openstack-cinder-csi, component: nodeplugin, release: csi}}
  template:
    metadata: {labels: {app: openstack-cinder-csi, component: nodeplugin, release: csi}}
    spec:
      hostNetwork: true
      serviceAccountName: csi-cinder-node-sa
      containers:
        - name: cinder-csi-plugin
          image: registry.k8s.io/provider-os/cinder-csi-plugin:v1.36.0
          securityContext: {privileged: true}
          args: [/bin/cinder-csi-plugin, -v=2, --endpoint=$(CSI_ENDPOINT), --provide-controller-service=false, --cloud-config=$(CLOUD_CONFIG)]
          env:
            - {name: CSI_ENDPOINT, value: "unix://csi/csi.sock"}
            - {name: CLOUD_CONFIG, value: /etc/config/config}
            - {name: SSL_CERT_FILE, value: /etc/kubermatic/certs/ca-bundle.pem}
          volumeMounts:
            - {name: socket-dir, mountPath: /csi}
            - {name: ca-bundle, mountPath: /etc/kubermatic/certs, readOnly: true}
            - {name: cloud-config, mountPath: /etc/config, readOnly: true}
      volumes:
        - {name: socket-dir, hostPath: {path: /var/lib/kubelet/plugins/cinder.csi.openstack.org, type: DirectoryOrCreate}}
        - {name: cloud-config, secret: {secretName: cloud-config-csi}}
        - {name: ca-bundle, configMap: {name: ca-bundle}}
