# Magnum's Heat driver, which left its repository in 2026. The controller manager reads files of the node, by a trust, and
# has no user of its own. Its role lacks the status of Services.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: system:cloud-controller-manager}
rules:
  - {apiGroups: [""], resources: [events], verbs: [create, patch, update]}
  - {apiGroups: [""], resources: [nodes], verbs: ["*"]}
  - {apiGroups: [""], resources: [nodes/status], verbs: [patch]}
  - {apiGroups: [""], resources: [services], verbs: [list, patch, update, watch]}
  - {apiGroups: [""], resources: [serviceaccounts], verbs: [create, get]}
  - {apiGroups: [""], resources: [serviceaccounts/token], verbs: [create]}
  - {apiGroups: [""], resources: [persistentvolumes], verbs: ["*"]}
  - {apiGroups: [""], resources: [endpoints], verbs: [create, get, list, watch, update]}
  - {apiGroups: [""], resources: [configmaps, secrets], verbs: [get, list, watch]}
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, create, update]}
---
apiVersion: v1
kind: Secret
metadata: {name: cinder-csi-cloud-config, namespace: kube-system}
stringData:
  cloud-config: |-
    [Global]
    auth-url=${AUTH_URL}
    user-id=${TRUSTEE_ID}
    password=${TRUSTEE_PASSWORD}
    trust-id=${TRUST_ID}
    region=${REGION}
    ca-file=/etc/kubernetes/ca-bundle.crt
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
      containers:
        - name: openstack-cloud-controller-manager
          image: registry.k8s.io/provider-os/openstack-cloud-controller-manager:v1.27.3
          command:
            - /bin/openstack-cloud-controller-manager
            - --v=2
            - --cloud-config=/etc/kubernetes/cloud-config-occm
            - --cloud-provider=openstack
            - --cluster-name=0b5f2c6e-5d0e-4a52-8a7b-3f6e1c9d2a11
            - --use-service-account-credentials=true
            - --bind-address=127.0.0.1
          volumeMounts: [{name: cloudconfig, mountPath: /etc/kubernetes, readOnly: true}]
      volumes: [{name: cloudconfig, hostPath: {path: /etc/kubernetes}}]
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
          image: registry.k8s.io/provider-os/cinder-csi-plugin:v1.27.3
          args: [/bin/cinder-csi-plugin, --endpoint=$(CSI_ENDPOINT), --cloud-config=$(CLOUD_CONFIG), --cluster=$(CLUSTER_NAME)]
          env:
            - {name: CSI_ENDPOINT, value: "unix://csi/csi.sock"}
            - {name: CLOUD_CONFIG, value: /etc/config/cloud-config}
            - {name: CLUSTER_NAME, value: kubernetes}
          volumeMounts:
            - {name: socket-dir, mountPath: /csi}
            - {name: secret-cinderplugin, mountPath: /etc/config, readOnly: true}
            - {name: cacert, mountPath: /etc/kubernetes/ca-bundle.crt, readOnly: true}
      volumes:
        - {name: socket-dir, emptyDir: {}}
        - {name: secret-cinderplugin, secret: {secretName: cinder-csi-cloud-config}}
        - {name: cacert, hostPath: {path: /etc/kubernetes/ca-bundle.crt, type: File}}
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
          image: registry.k8s.io/provider-os/cinder-csi-plugin:v1.27.3
          securityContext: {privileged: true}
          args: [/bin/cinder-csi-plugin, --endpoint=$(CSI_ENDPOINT), --cloud-config=$(CLOUD_CONFIG)]
          env:
            - {name: CSI_ENDPOINT, value: "unix://csi/csi.sock"}
            - {name: CLOUD_CONFIG, value: /etc/config/cloud-config}
          volumeMounts:
            - {name: socket-dir, mountPath: /csi}
            - {name: secret-cinderplugin, mountPath: /etc/config, readOnly: true}
            - {name: cacert, mountPath: /etc/kubernetes/ca-bundle.crt, readOnly: true}
      volumes:
        - {name: socket-dir, hostPath: {path: /var/lib/kubelet/plugins/cinder.csi.openstack.org, type: DirectoryOrCreate}}
        - {name: secret-cinderplugin, secret: {secretName: cinder-csi-cloud-config}}
        - {name: cacert, hostPath: {path: /etc/kubernetes/ca-bundle.crt, type: File}}
