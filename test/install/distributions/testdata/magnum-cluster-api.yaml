# What the charts render, written into the control plane by Magnum's driver for Cluster API.
apiVersion: v1
kind: Secret
metadata: {name: cloud-config, namespace: kube-system}
stringData:
  ca.crt: ${CA}
  cloud.conf: |
    [Global]
    auth-url=${AUTH_URL}
    region=${REGION}
    application-credential-id=${APPLICATION_CREDENTIAL_ID}
    application-credential-secret=${APPLICATION_CREDENTIAL_SECRET}
    tls-insecure=false
    ca-file=/etc/config/ca.crt
    [LoadBalancer]
    lb-provider=amphora
    lb-method=ROUND_ROBIN
    create-monitor=True
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: openstack-cloud-controller-manager, namespace: kube-system, labels: {app.kubernetes.io/name: openstack-cloud-controller-manager, app.kubernetes.io/instance: openstack-ccm, app.kubernetes.io/managed-by: Helm}}
spec:
  selector: {matchLabels: {app: openstack-cloud-controller-manager, component: controllermanager, release: openstack-ccm}}
  template:
    metadata: {labels: {app: openstack-cloud-controller-manager, component: controllermanager, release: openstack-ccm, heritage: Helm}}
    spec:
      hostNetwork: true
      serviceAccountName: cloud-controller-manager
      securityContext: {runAsUser: 1001}
      containers:
        - name: openstack-cloud-controller-manager
          image: registry.k8s.io/provider-os/openstack-cloud-controller-manager:v1.35.0
          args:
            - /bin/openstack-cloud-controller-manager
            - --v=2
            - --cloud-config=$(CLOUD_CONFIG)
            - --cluster-name=$(CLUSTER_NAME)
            - --cloud-provider=openstack
            - --use-service-account-credentials=false
            - --controllers=cloud-node,cloud-node-lifecycle,route,service
            - --bind-address=127.0.0.1
          env:
            - {name: CLOUD_CONFIG, value: /etc/config/cloud.conf}
            - {name: CLUSTER_NAME, value: 7a7d4c1e-7a3f-4b52-9f0a-6c9e3f1b2d34}
          volumeMounts:
            - {name: cloud-config-volume, mountPath: /etc/config, readOnly: true}
            - {name: ca-certs, mountPath: /etc/ssl/certs, readOnly: true}
      volumes:
        - {name: cloud-config-volume, secret: {secretName: cloud-config}}
        - {name: ca-certs, hostPath: {path: /etc/ssl/certs, type: DirectoryOrCreate}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: openstack-cinder-csi-controllerplugin, namespace: kube-system, labels: {app: openstack-cinder-csi, component: controllerplugin, release: cinder-csi, heritage: Helm}}
spec:
  selector: {matchLabels: {app: openstack-cinder-csi, component: controllerplugin, release: cinder-csi}}
  template:
    metadata: {labels: {app: openstack-cinder-csi, component: controllerplugin, release: cinder-csi, heritage: Helm}}
    spec:
      serviceAccountName: csi-cinder-controller-sa
      containers:
        - name: cinder-csi-plugin
          image: registry.k8s.io/provider-os/cinder-csi-plugin:v1.32.0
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
            - {name: CLUSTER_NAME, value: "7a7d4c1e-7a3f-4b52-9f0a-6c9e3f1b2d34"}
          volumeMounts:
            - {name: socket-dir, mountPath: /csi}
            - {name: cloud-config, mountPath: /etc/config, readOnly: true}
            - {name: cloud-config, mountPath: /etc/kubernetes, readOnly: true}
      volumes:
        - {name: socket-dir, emptyDir: {}}
        - {name: cloud-config, secret: {secretName: cloud-config}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: openstack-cinder-csi-nodeplugin, namespace: kube-system, labels: {app: openstack-cinder-csi, component: nodeplugin, release: cinder-csi, heritage: Helm}}
spec:
  selector: {matchLabels: {app: openstack-cinder-csi, component: nodeplugin, release: cinder-csi}}
  template:
    metadata: {labels: {app: openstack-cinder-csi, component: nodeplugin, release: cinder-csi, heritage: Helm}}
    spec:
      hostNetwork: true
      serviceAccountName: csi-cinder-node-sa
      containers:
        - name: cinder-csi-plugin
          image: registry.k8s.io/provider-os/cinder-csi-plugin:v1.32.0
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
            - {name: cloud-config, mountPath: /etc/kubernetes, readOnly: true}
      volumes:
        - {name: socket-dir, hostPath: {path: /var/lib/kubelet/plugins/cinder.csi.openstack.org, type: DirectoryOrCreate}}
        - {name: cloud-config, secret: {secretName: cloud-config}}
