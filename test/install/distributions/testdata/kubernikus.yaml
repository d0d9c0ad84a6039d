# The control plane is in another cluster, and works as the user of kube-controller-manager by certificates; each controller then has
# its own account. There is one replica without an election. The pods' network is the router.
apiVersion: v1
kind: Namespace
metadata: {name: kubernikus}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: cloud-controller-manager, namespace: kube-system}
---
apiVersion: v1
kind: Secret
metadata: {name: example-kubeconfig, namespace: kubernikus}
stringData: {kubeconfig: "${KUBECONFIG system:kube-controller-manager}"}
---
apiVersion: v1
kind: Secret
metadata: {name: example-generated, namespace: kubernikus}
stringData:
  openstack-ccmanager.config: |
    [Global]
    auth-url = ${AUTH_URL}
    username = ${USERNAME}
    password = ${PASSWORD}
    user-domain-name = Default
    tenant-id = ${PROJECT_ID}
    region = ${REGION}
    [LoadBalancer]
    lb-version=v2
    lb-provider = octavia
    use-octavia = yes
    subnet-id= ${SUBNET_ID}
    floating-network-id= ${FLOATING_NETWORK_ID}
    create-monitor = yes
    monitor-delay = 1m
    monitor-timeout = 30s
    monitor-max-retries = 3
    [BlockStorage]
    trust-device-path = no
    [Route]
    router-id = ${ROUTER_ID}
  openstack-csi.config: |
    [Global]
    auth-url = ${AUTH_URL}
    domain-name = Default
    tenant-id = ${PROJECT_ID}
    username = ${USERNAME}
    password = ${PASSWORD}
    region = ${REGION}

    [BlockStorage]
    rescan-on-resize = yes
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: example-ccmanager, namespace: kubernikus, labels: {release: example}}
spec:
  selector: {matchLabels: {app: cloud-controller-manager, kluster: example}}
  template:
    metadata: {labels: {app: cloud-controller-manager, kluster: example}}
    spec:
      containers:
        - name: cloud-controller-manager
          image: keppel.example.org/openstack-cloud-controller-manager:v1.32.0
          args:
            - /bin/openstack-cloud-controller-manager
            - --allocate-node-cidrs=true
            - --authentication-kubeconfig=/etc/kubernetes/config/kubeconfig
            - --authorization-kubeconfig=/etc/kubernetes/config/kubeconfig
            - --cloud-config=/etc/kubernetes/cloudprovider/openstack.config
            - --cloud-provider=openstack
            - --cluster-cidr=10.244.0.0/16
            - --cluster-name=example
            - --configure-cloud-routes=true
            - --kubeconfig=/etc/kubernetes/config/kubeconfig
            - --leader-elect=false
            - --use-service-account-credentials=true
            - --concurrent-service-syncs=10
          volumeMounts:
            - {name: config, mountPath: /etc/kubernetes/config, readOnly: true}
            - {name: cloudprovider, mountPath: /etc/kubernetes/cloudprovider, readOnly: true}
      volumes:
        - {name: config, secret: {secretName: example-kubeconfig}}
        - {name: cloudprovider, secret: {secretName: example-generated, items: [{key: openstack-ccmanager.config, path: openstack.config}]}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: example-csi, namespace: kubernikus, labels: {release: example}}
spec:
  selector: {matchLabels: {app: example-csi, role: controller}}
  template:
    metadata: {labels: {app: example-csi, role: controller}}
    spec:
      containers:
        - name: cinder-csi-plugin
          image: keppel.example.org/cinder-csi-plugin:v1.32.0
          args: [/bin/cinder-csi-plugin, --nodeid=dummy, --endpoint=$(CSI_ENDPOINT), --cloud-config=/etc/kubernetes/cloudprovider/openstack.config, --cluster=example, --v=3]
          env: [{name: CSI_ENDPOINT, value: "unix:///var/lib/csi/sockets/pluginproxy/csi.sock"}]
          volumeMounts:
            - {name: socket-dir, mountPath: /var/lib/csi/sockets/pluginproxy}
            - {name: cloud-provider-config, mountPath: /etc/kubernetes/cloudprovider}
      volumes:
        - {name: socket-dir, emptyDir: {}}
        - {name: cloud-provider-config, secret: {secretName: example-generated, items: [{key: openstack-csi.config, path: openstack.config}]}}
---
apiVersion: v1
kind: Secret
metadata: {name: cloud-config, namespace: kube-system}
stringData:
  cloudprovider.conf: |
    [Global]
    auth-url="${AUTH_URL}"
    domain-name="Default"
    tenant-id="${PROJECT_ID}"
    username="${USERNAME}"
    password="${PASSWORD}"
    region="${REGION}"

    [BlockStorage]
    rescan-on-resize = yes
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
          image: keppel.example.org/cinder-csi-plugin:v1.32.0
          securityContext: {privileged: true}
          args: [/bin/cinder-csi-plugin, --nodeid=$(NODE_ID), --endpoint=$(CSI_ENDPOINT), --cloud-config=$(CLOUD_CONFIG)]
          env:
            - {name: NODE_ID, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: CSI_ENDPOINT, value: "unix://csi/csi.sock"}
            - {name: CLOUD_CONFIG, value: /etc/config/cloudprovider.conf}
          volumeMounts:
            - {name: socket-dir, mountPath: /csi}
            - {name: secret-cinderplugin, mountPath: /etc/config, readOnly: true}
      volumes:
        - {name: socket-dir, hostPath: {path: /var/lib/kubelet/plugins/cinder.csi.openstack.org, type: DirectoryOrCreate}}
        - {name: secret-cinderplugin, secret: {secretName: cloud-config}}
