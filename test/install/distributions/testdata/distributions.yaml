# The distributions of the table, in its order. objects are the files here that stand for what the distribution leaves in a cluster; a later
# file replaces objects of an earlier one. host has files of the node that a Pod mounts. router: the pods' network is the tenant router, and
# not an overlay. private: only what the distribution mounts knows the authority that signed the cloud's certificate. In files,
# ${NAME} stands for what the cloud and the cluster have. read, owner and image are for docs/reference/distributions.md.
# allow is the value of --allow-cluster-cidr, which the user has the distribution append to the arguments of the controller manager.
- name: Upstream manifests
  objects: [rights-ccm, account-ccm, rights-csi, accounts-csi, manifests]
  read: kubernetes/cloud-provider-openstack v1.36.0
  owner: you, with `kubectl apply`
  image: "`kubectl set image`, and in your files"
- name: Upstream manifests from v1.23
  objects: [account-ccm, rights-csi, accounts-csi, manifests-old]
  read: kubernetes/cloud-provider-openstack v1.21.0 and v1.23.0
  owner: you, with `kubectl apply`
  image: "`kubectl set image`, and in your files"
- name: Upstream Helm charts
  objects: [rights-ccm, account-ccm, rights-csi, accounts-csi, charts]
  read: kubernetes/cloud-provider-openstack, charts 2.36.0
  owner: Helm
  image: "`image.repository` and `image.tag`, for volumes `csi.plugin.image`, in the values"
- name: kubespray
  objects: [account-ccm, rights-csi, accounts-csi, kubespray]
  private: true
  host: {/etc/kubernetes/cinder-cacert.pem: "${CA}"}
  read: kubernetes-sigs/kubespray 46dbdd3 (August 2026)
  owner: kubespray, at every run
  image: "`external_openstack_cloud_controller_image_repo` and `…_tag`, `cinder_csi_plugin_image_repo` and `…_tag`"
- name: kubespray, without a tunnel
  objects: [account-ccm, rights-csi, accounts-csi, kubespray]
  allow: 10.233.64.0/18
  private: true
  host: {/etc/kubernetes/cinder-cacert.pem: "${CA}"}
  read: kubernetes-sigs/kubespray 46dbdd3 (August 2026)
  owner: kubespray, at every run
  image: "the same, and [`allow-cluster-cidr`](../how-to/use-a-cluster-installer.md#kubespray) in `external_openstack_cloud_controller_extra_args`"
- name: kops
  objects: [rights-ccm, account-ccm, rights-csi, accounts-csi, kops]
  read: kubernetes/kops 268927e (August 2026)
  owner: kops, at every update
  image: "`cloudControllerManager.image` and `cloudProvider.openstack.blockStorage.csiPluginImage` in the cluster's spec"
- name: Magnum, Heat driver
  objects: [account-ccm, rights-csi, accounts-csi, magnum]
  private: true
  host:
    /etc/kubernetes/ca-bundle.crt: ${CA}
    /etc/kubernetes/cloud-config-occm: |
      [Global]
      auth-url=${AUTH_URL}
      user-id=${TRUSTEE_ID}
      password=${TRUSTEE_PASSWORD}
      trust-id=${TRUST_ID}
      ca-file=/etc/kubernetes/ca-bundle.crt
      region=${REGION}
      [LoadBalancer]
      use-octavia=True
      subnet-id=${SUBNET_ID}
      floating-network-id=${FLOATING_NETWORK_ID}
      lb-provider=amphora
      lb-method=ROUND_ROBIN
      create-monitor=True
      monitor-delay=1m
      monitor-timeout=30s
      monitor-max-retries=3
      [BlockStorage]
      bs-version=v2
      [Networking]
      internal-network-name=${NETWORK_NAME}
  read: openstack/magnum 2026.1
  owner: nothing after cluster creation
  image: "`kubectl set image`"
- name: Magnum, Cluster API driver
  objects: [rights-ccm, account-ccm, rights-csi, accounts-csi, magnum-cluster-api]
  private: true
  read: vexxhost/magnum-cluster-api 3890a36 (July 2026)
  owner: Magnum, by a ClusterResourceSet
  image: the labels `container_infra_prefix`, `cloud_provider_tag` and `cinder_csi_plugin_tag` of the cluster
- name: Gardener, without an overlay
  objects: [rights-csi, gardener]
  private: true
  router: true
  read: gardener/gardener-extension-provider-openstack 97400dd (August 2026)
  owner: Gardener, continuously
  image: the image vector of the extension
- name: Gardener, with an overlay
  objects: [rights-csi, gardener, gardener-overlay]
  private: true
  read: the same
  owner: Gardener, continuously
  image: the image vector of the extension
- name: Azimuth, capi-helm-charts
  objects: [rights-ccm, rights-csi, azimuth]
  private: true
  read: azimuth-cloud/capi-helm-charts 2c557a9 (July 2026), stackhpc/capi-helm-charts 52a3408
  owner: the addon provider of Cluster API, continuously
  image: "`openstack.ccm.values` and `openstack.csiCinder.values` of the chart cluster-addons"
- name: Sovereign Cloud Stack, cluster stacks
  objects: [rights-ccm, account-ccm, rights-csi, accounts-csi, scs]
  read: SovereignCloudStack/cluster-stacks a931cdb (May 2026)
  owner: the cluster stack operator
  image: the values of the cluster addons
- name: OpenShift, OKD
  objects: [openshift]
  private: true
  host: {/etc/kubernetes/apiserver-url.env: "KUBERNETES_SERVICE_HOST='${API_SERVER_HOST}'\nKUBERNETES_SERVICE_PORT='${API_SERVER_PORT}'\n"}
  read: openshift/cluster-cloud-controller-manager-operator bc52198 (July 2026), openshift/csi-operator f7f9dc5 (August 2026)
  owner: operators, continuously
  image: "the image references of the operators, with [a custom image](#openshift)"
- name: KubeOne
  objects: [rights-ccm, account-ccm, rights-csi, accounts-csi, kubeone]
  read: kubermatic/kubeone a3c4f6b (August 2026)
  owner: KubeOne, at every apply
  image: a custom addon that replaces `ccm-openstack` and `csi-openstack-cinder`
- name: Kubermatic
  objects: [rights-csi, accounts-csi, kubermatic]
  private: true
  read: kubermatic/kubermatic 2974df5 (August 2026)
  owner: Kubermatic, continuously
  image: "`userCluster.overwriteRegistry`, with the images under their old names"
- name: Cluster API
  objects: [rights-ccm, account-ccm, rights-csi, accounts-csi, manifests, cluster-api]
  read: kubernetes-sigs/cluster-api-provider-openstack e52de58 (August 2026)
  owner: you, with `kubectl apply`
  image: "`kubectl set image`, and in your files"
- name: RKE2, Terraform modules
  objects: [rights-ccm, account-ccm, rights-csi, accounts-csi, rke2]
  read: zifeo/terraform-openstack-rke2 17cd987, remche/terraform-openstack-rke2 045b649
  owner: RKE2's Helm controller
  image: the values in the HelmChart objects
- name: kubernikus
  objects: [rights-csi, accounts-csi, kubernikus]
  router: true
  read: sapcc/kubernikus 612781f (June 2026)
  owner: kubernikus, continuously
  image: "`images` of the chart kube-master"
- name: k0rdent
  objects: [rights-ccm, account-ccm, rights-csi, accounts-csi, k0rdent]
  read: k0rdent/kcm 8373a24 (August 2026)
  owner: k0s' Helm controller
  image: a custom cluster template, or `global.registry`
- name: Charmed Kubernetes
  objects: [rights-ccm, account-ccm, rights-csi, accounts-csi, charmed]
  private: true
  read: charmed-kubernetes/openstack-cloud-controller-operator cc70435, charmed-kubernetes/cinder-csi-operator ef9b633
  owner: the charms, continuously
  image: "`image-registry` of the control plane's charm, with the images under their old names"
