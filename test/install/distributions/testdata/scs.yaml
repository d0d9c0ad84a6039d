# The second generation of its stacks; the first has one Secret cloud-config, as the charts by themselves.
# Where clouds.yaml is, is not said for the controller manager: it is where OpenStack's clients look.
apiVersion: v1
kind: Secret
metadata: {name: clouds-yaml, namespace: kube-system}
stringData:
  clouds.yaml: |
    clouds:
      openstack:
        auth:
          auth_url: ${AUTH_URL}
          application_credential_id: "${APPLICATION_CREDENTIAL_ID}"
          application_credential_secret: "${APPLICATION_CREDENTIAL_SECRET}"
        region_name: "${REGION}"
        interface: "public"
        identity_api_version: 3
        auth_type: "v3applicationcredential"
---
apiVersion: v1
kind: Secret
metadata: {name: ccm-cloud-config, namespace: kube-system}
stringData:
  cloud.conf: |
    [Global]
    use-clouds = "true"

    [Networking]

    [LoadBalancer]

    [BlockStorage]

    [Metadata]

    [Route]
---
apiVersion: v1
kind: Secret
metadata: {name: csi-cloud-config, namespace: kube-system}
stringData:
  cloud.conf: |-
    [Global]
    use-clouds = "true"
    clouds-file = /etc/openstack/clouds.yaml
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: openstack-cloud-controller-manager, namespace: kube-system, labels: {app.kubernetes.io/name: openstack-cloud-controller-manager, app.kubernetes.io/instance: ccm, app.kubernetes.io/managed-by: Helm}}
spec:
  selector: {matchLabels: {app: openstack-cloud-controller-manager, component: controllermanager, release: ccm}}
  template:
    metadata: {labels: {app: openstack-cloud-controller-manager, component: controllermanager, release: ccm, heritage: Helm}}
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
          env:
            - {name: CLOUD_CONFIG, value: /etc/config/cloud.conf}
            - {name: CLUSTER_NAME, value: example}
          volumeMounts:
            - {name: cloud-config-volume, mountPath: /etc/config, readOnly: true}
            - {name: clouds-yaml, mountPath: /etc/openstack, readOnly: true}
      volumes:
        - {name: cloud-config-volume, secret: {secretName: ccm-cloud-config}}
        - {name: clouds-yaml, secret: {secretName: clouds-yaml}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: openstack-cinder-csi-controllerplugin, namespace: kube-system, labels: {app: openstack-cinder-csi, component: controllerplugin, release: csi, heritage: Helm}}
spec:
  selector: {matchLabels: {app: openstack-cinder-csi, component: controllerplugin, release: csi}}
  template:
    metadata: {labels: {app: openstack-cinder-csi, component: controllerplugin, release: csi, heritage: Helm}}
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
            - {name: CLUSTER_NAME, value: "example"}
          volumeMounts:
            - {name: socket-dir, mountPath: /csi}
            - {name: cloud-config, mountPath: /etc/config, readOnly: true}
            - {name: clouds-yaml, mountPath: /etc/openstack, readOnly: true}
            - {name: cloud-config, mountPath: /etc/kubernetes, readOnly: true}
      volumes:
        - {name: socket-dir, emptyDir: {}}
        - {name: cloud-config, secret: {secretName: csi-cloud-config}}
        - {name: clouds-yaml, secret: {secretName: clouds-yaml}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: openstack-cinder-csi-nodeplugin, namespace: kube-system, labels: {app: openstack-cinder-csi, component: nodeplugin, release: csi, heritage: Helm}}
spec:
  selector: {matchLabels: {app: openstack-cinder-csi, component: nodeplugin, release: csi}}
  template:
    metadata: {labels: {app: openstack-cinder-csi, component: nodeplugin, release: csi, heritage: Helm}}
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
            - {name: clouds-yaml, mountPath: /etc/openstack, readOnly: true}
            - {name: cloud-config, mountPath: /etc/kubernetes, readOnly: true}
      volumes:
        - {name: socket-dir, hostPath: {path: /var/lib/kubelet/plugins/cinder.csi.openstack.org, type: DirectoryOrCreate}}
        - {name: cloud-config, secret: {secretName: csi-cloud-config}}
        - {name: clouds-yaml, secret: {secretName: clouds-yaml}}
