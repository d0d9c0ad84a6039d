# An operator writes the manifests of openstack-cloud-controller-manager with the cluster's name and Secrets of its own.
apiVersion: v1
kind: Secret
metadata: {name: cloud-config, namespace: kube-system}
type: Opaque
stringData:
  endpoint-ca.cert: ${CA}
  cloud.conf: |
    [Global]
    auth-url = ${AUTH_URL}
    ca-file = /etc/config/endpoint-ca.cert
    username = ${USERNAME}
    password = ${PASSWORD}
    region = ${REGION}
    tenant-name = ${PROJECT_NAME}
    tenant-domain-name = Default
    user-domain-name = Default

    [LoadBalancer]
    use-octavia = true
    subnet-id = ${SUBNET_ID}
    floating-network-id = ${FLOATING_NETWORK_ID}
    lb-method = ROUND_ROBIN

    [BlockStorage]
    bs-version = v2
    ignore-volume-az = true

---
apiVersion: v1
kind: Secret
metadata: {name: csi-cinder-cloud-config, namespace: kube-system}
type: Opaque
stringData:
  endpoint-ca.cert: ${CA}
  cloud.conf: |
    [Global]
    auth-url = ${AUTH_URL}
    ca-file = /etc/config/endpoint-ca.cert
    username = ${USERNAME}
    password = ${PASSWORD}
    region = ${REGION}
    tenant-name = ${PROJECT_NAME}
    tenant-domain-name = Default
    user-domain-name = Default

    [LoadBalancer]
    use-octavia = true
    subnet-id = ${SUBNET_ID}
    floating-network-id = ${FLOATING_NETWORK_ID}
    lb-method = ROUND_ROBIN

    [BlockStorage]
    bs-version = v2
    ignore-volume-az = true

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
      securityContext: {runAsUser: 1001}
      containers:
        - name: openstack-cloud-controller-manager
          image: registry.k8s.io/provider-os/openstack-cloud-controller-manager:v1.34.1
          args:
            - /bin/openstack-cloud-controller-manager
            - --v=1
            - --cluster-name=$(CLUSTER_NAME)
            - --cloud-config=$(CLOUD_CONFIG)
            - --cloud-provider=openstack
            - --use-service-account-credentials=false
            - --bind-address=127.0.0.1
          env:
            - {name: CLOUD_CONFIG, value: /etc/config/cloud.conf}
            - {name: CLUSTER_NAME, value: kubernetes-4wz1xqk9}
          volumeMounts:
            - {name: k8s-certs, mountPath: /etc/kubernetes/pki, readOnly: true}
            - {name: ca-certs, mountPath: /etc/ssl/certs, readOnly: true}
            - {name: cloud-config-volume, mountPath: /etc/config, readOnly: true}
      volumes:
        - {name: k8s-certs, hostPath: {path: /etc/kubernetes/pki, type: DirectoryOrCreate}}
        - {name: ca-certs, hostPath: {path: /etc/ssl/certs, type: DirectoryOrCreate}}
        - {name: cloud-config-volume, secret: {secretName: cloud-config}}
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
          image: registry.k8s.io/provider-os/cinder-csi-plugin:v1.34.1
          args:
            - /bin/cinder-csi-plugin
            - --endpoint=$(CSI_ENDPOINT)
            - --cloud-config=$(CLOUD_CONFIG)
            - --cluster=$(CLUSTER_NAME)
            - --pvc-annotations
            - --v=1
          env:
            - {name: CSI_ENDPOINT, value: "unix://csi/csi.sock"}
            - {name: CLOUD_CONFIG, value: /etc/config/cloud.conf}
            - {name: CLUSTER_NAME, value: kubernetes-4wz1xqk9}
          volumeMounts:
            - {name: socket-dir, mountPath: /csi}
            - {name: secret-cinderplugin, mountPath: /etc/config, readOnly: true}
      volumes:
        - {name: socket-dir, emptyDir: {}}
        - {name: secret-cinderplugin, secret: {secretName: csi-cinder-cloud-config}}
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
          image: registry.k8s.io/provider-os/cinder-csi-plugin:v1.34.1
          securityContext: {privileged: true}
          args:
            - /bin/cinder-csi-plugin
            - --endpoint=$(CSI_ENDPOINT)
            - --provide-controller-service=false
            - --cloud-config=$(CLOUD_CONFIG)
            - --v=1
          env:
            - {name: CSI_ENDPOINT, value: "unix://csi/csi.sock"}
            - {name: CLOUD_CONFIG, value: /etc/config/cloud.conf}
          volumeMounts:
            - {name: socket-dir, mountPath: /csi}
            - {name: secret-cinderplugin, mountPath: /etc/config, readOnly: true}
      volumes:
        - {name: socket-dir, hostPath: {path: /var/lib/kubelet/plugins/cinder.csi.openstack.org, type: DirectoryOrCreate}}
        - {name: secret-cinderplugin, secret: {secretName: csi-cinder-cloud-config}}
