# Terraform modules that leave HelmChart objects for the cluster's own Helm controller; each chart has its Secret.
apiVersion: v1
kind: Secret
metadata: {name: cloud-config, namespace: kube-system}
stringData:
  cloud.conf: |
    [Global]
    application-credential-id = "${APPLICATION_CREDENTIAL_ID}"
    application-credential-name = "${APPLICATION_CREDENTIAL_NAME}"
    application-credential-secret = "${APPLICATION_CREDENTIAL_SECRET}"
    auth-url = "${AUTH_URL}"
    region = "${REGION}"
    tenant-id = "${PROJECT_ID}"

    [Networking]

    [LoadBalancer]
    floating-network-id = "${FLOATING_NETWORK_ID}"
    lb-provider = "octavia"
    manage-security-groups = "true"
    max-shared-lb = "10"
    network-id = "${NETWORK_ID}"
    subnet-id = "${SUBNET_ID}"

    [BlockStorage]

    [Metadata]

    [Route]
---
apiVersion: v1
kind: Secret
metadata: {name: cinder-csi-cloud-config, namespace: kube-system}
stringData:
  cloud.conf: |-
    [Global]
    auth-url = ${AUTH_URL}
    application-credential-name = ${APPLICATION_CREDENTIAL_NAME}
    application-credential-id = ${APPLICATION_CREDENTIAL_ID}
    application-credential-secret = ${APPLICATION_CREDENTIAL_SECRET}
    region = ${REGION}
    tenant-id = ${PROJECT_ID}
    [BlockStorage]
    ignore-volume-az = true
    rescan-on-resize = true
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: openstack-cloud-controller-manager, namespace: kube-system, labels: {app.kubernetes.io/name: openstack-cloud-controller-manager, app.kubernetes.io/instance: openstack-cloud-controller-manager, app.kubernetes.io/managed-by: Helm}}
spec:
  selector: {matchLabels: {app: openstack-cloud-controller-manager, component: controllermanager, release: openstack-cloud-controller-manager}}
  template:
    metadata: {labels: {app: openstack-cloud-controller-manager, component: controllermanager, release: openstack-cloud-controller-manager, heritage: Helm}}
    spec:
      hostNetwork: true
      serviceAccountName: cloud-controller-manager
      securityContext: {runAsUser: 1001}
      containers:
        - name: openstack-cloud-controller-manager
          image: registry.k8s.io/provider-os/openstack-cloud-controller-manager:v1.34.1
          args:
            - /bin/openstack-cloud-controller-manager
            - --v=2
            - --cloud-config=$(CLOUD_CONFIG)
            - --cluster-name=$(CLUSTER_NAME)
            - --cloud-provider=openstack
            - --use-service-account-credentials=false
            - --controllers=cloud-node,cloud-node-lifecycle,route,service
            - --bind-address=127.0.0.1
            - --use-service-account-credentials=false
          env:
            - {name: CLOUD_CONFIG, value: /etc/config/cloud.conf}
            - {name: CLUSTER_NAME, value: rke2}
          volumeMounts:
            - {name: cloud-config-volume, mountPath: /etc/config, readOnly: true}
            - {name: k8s-certs, mountPath: /etc/kubernetes/pki, readOnly: true}
      volumes:
        - {name: cloud-config-volume, secret: {secretName: cloud-config}}
        - {name: k8s-certs, hostPath: {path: /etc/kubernetes/pki}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: openstack-cinder-csi-controllerplugin, namespace: kube-system, labels: {app: openstack-cinder-csi, component: controllerplugin, release: openstack-cinder-csi, heritage: Helm}}
spec:
  selector: {matchLabels: {app: openstack-cinder-csi, component: controllerplugin, release: openstack-cinder-csi}}
  template:
    metadata: {labels: {app: openstack-cinder-csi, component: controllerplugin, release: openstack-cinder-csi, heritage: Helm}}
    spec:
      serviceAccountName: csi-cinder-controller-sa
      containers:
        - name: cinder-csi-plugin
          image: registry.k8s.io/provider-os/cinder-csi-plugin:v1.34.1
          args:
            - /bin/cinder-csi-plugin
            - -v=2
            - --endpoint=$(CSI_ENDPOINT)
            - --cloud-config=$(CLOUD_CONFIG)
            - --cluster=$(CLUSTER_NAME)
            - --provide-node-service=false
          env:
            - {name: CSI_ENDPOINT, value: "unix://csi/csi.sock"}
            - {name: CLOUD_CONFIG, value: /etc/config/cloud.conf}
            - {name: CLUSTER_NAME, value: "kubernetes"}
          volumeMounts:
            - {name: socket-dir, mountPath: /csi}
            - {name: cloud-config, mountPath: /etc/config, readOnly: true}
            - {name: cacert, mountPath: /etc/cacert, readOnly: true}
      volumes:
        - {name: socket-dir, emptyDir: {}}
        - {name: cloud-config, secret: {secretName: cinder-csi-cloud-config}}
        - {name: cacert, hostPath: {path: /etc/cacert}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: openstack-cinder-csi-nodeplugin, namespace: kube-system, labels: {app: openstack-cinder-csi, component: nodeplugin, release: openstack-cinder-csi, heritage: Helm}}
spec:
  selector: {matchLabels: {app: openstack-cinder-csi, component: nodeplugin, release: openstack-cinder-csi}}
  template:
    metadata: {labels: {app: openstack-cinder-csi, component: nodeplugin, release: openstack-cinder-csi, heritage: Helm}}
    spec:
      hostNetwork: true
      serviceAccountName: csi-cinder-node-sa
      containers:
        - name: cinder-csi-plugin
          image: registry.k8s.io/provider-os/cinder-csi-plugin:v1.34.1
          securityContext: {privileged: true}
          args:
            - /bin/cinder-csi-plugin
            - -v=2
            - --endpoint=$(CSI_ENDPOINT)
            - --provide-controller-service=false
            - --cloud-config=$(CLOUD_CONFIG)
          env:
            - {name: CSI_ENDPOINT, value: "unix://csi/csi.sock"}
            - {name: CLOUD_CONFIG, value: /etc/config/cloud.conf}
          volumeMounts:
            - {name: socket-dir, mountPath: /csi}
            - {name: cloud-config, mountPath: /etc/config, readOnly: true}
            - {name: cacert, mountPath: /etc/cacert, readOnly: true}
      volumes:
        - {name: socket-dir, hostPath: {path: /var/lib/kubelet/plugins/cinder.csi.openstack.org, type: DirectoryOrCreate}}
        - {name: cloud-config, secret: {secretName: cinder-csi-cloud-config}}
        - {name: cacert, hostPath: {path: /etc/cacert}}
