// Package cnitest adds the objects of Calico, Cilium and flannel to a fake API server. They have the fields of the
// manifests and API types of those projects.
package cnitest

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/kubernetes/fake"
	"sigs.k8s.io/yaml"
)

// Cluster is a fake API server with custom resources.
type Cluster struct {
	T       *testing.T
	Kube    *fake.Clientset
	Dynamic *dynamicfake.FakeDynamicClient
}

// New returns a cluster that serves the custom resources of all plugins, and has none of them yet.
func New(t *testing.T, kube *fake.Clientset) *Cluster {
	kinds := map[schema.GroupVersionResource]string{
		{Group: "cilium.io", Version: "v2", Resource: "ciliumnodes"}:            "CiliumNodeList",
		{Group: "operator.tigera.io", Version: "v1", Resource: "installations"}: "InstallationList",
	}
	for _, version := range []schema.GroupVersion{{Group: "crd.projectcalico.org", Version: "v1"}, {Group: "projectcalico.org", Version: "v3"}} {
		kinds[version.WithResource("ippools")] = "IPPoolList"
		kinds[version.WithResource("ipamblocks")] = "IPAMBlockList"
		kinds[version.WithResource("felixconfigurations")] = "FelixConfigurationList"
	}
	return &Cluster{t, kube, dynamicfake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(), kinds)}
}

func (c *Cluster) must(err error) {
	c.T.Helper()
	if err != nil {
		c.T.Fatal(err)
	}
}

// Custom adds a custom resource that is given as YAML.
func (c *Cluster) Custom(manifest string) {
	c.T.Helper()
	object := &unstructured.Unstructured{}
	c.must(yaml.Unmarshal([]byte(manifest), object))
	c.must(c.Dynamic.Tracker().Add(object))
}

// IPPool adds a pool of Calico. spec has further fields, as YAML in flow style.
func (c *Cluster) IPPool(name, cidr, spec string) {
	c.T.Helper()
	c.Custom("{apiVersion: crd.projectcalico.org/v1, kind: IPPool, metadata: {name: " + name + "}, spec: {cidr: '" + cidr + "', natOutgoing: true, nodeSelector: all(), " + spec + "}}")
}

// Agent adds a DaemonSet with the containers to kube-system. It mounts the CNI configuration of the host, and the ConfigMap
// unless that is nil.
func (c *Cluster) Agent(name string, settings *v1.ConfigMap, containers ...v1.Container) {
	c.T.Helper()
	labels := map[string]string{"k8s-app": name}
	volumes := []v1.Volume{{Name: "cni", VolumeSource: v1.VolumeSource{HostPath: &v1.HostPathVolumeSource{Path: "/etc/cni/net.d"}}}}
	if settings != nil {
		settings.Namespace = metav1.NamespaceSystem
		c.must(c.Kube.Tracker().Add(settings))
		source := &v1.ConfigMapVolumeSource{LocalObjectReference: v1.LocalObjectReference{Name: settings.Name}}
		volumes = append(volumes, v1.Volume{Name: "settings", VolumeSource: v1.VolumeSource{ConfigMap: source}})
	}
	c.must(c.Kube.Tracker().Add(&appsv1.DaemonSet{
		ObjectMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceSystem, Name: name},
		Spec: appsv1.DaemonSetSpec{
			Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: v1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: v1.PodSpec{Containers: containers, Volumes: volumes}},
		},
	}))
}

// ConfigMap returns a ConfigMap for Agent.
func ConfigMap(name string, data map[string]string) *v1.ConfigMap {
	return &v1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name}, Data: data}
}

// Calico adds calico-node, which takes its backend from the ConfigMap calico-config.
func (c *Cluster) Calico(backend string, more ...v1.EnvVar) {
	c.T.Helper()
	from := &v1.ConfigMapKeySelector{LocalObjectReference: v1.LocalObjectReference{Name: "calico-config"}, Key: "calico_backend"}
	env := append([]v1.EnvVar{{Name: "CALICO_NETWORKING_BACKEND", ValueFrom: &v1.EnvVarSource{ConfigMapKeyRef: from}}}, more...)
	c.Agent("calico-node", ConfigMap("calico-config", map[string]string{"calico_backend": backend}), v1.Container{Name: "calico-node", Env: env})
}

// Cilium adds Cilium's agent with the keys of its ConfigMap.
func (c *Cluster) Cilium(data map[string]string) {
	c.T.Helper()
	c.Agent("cilium", ConfigMap("cilium-config", data), v1.Container{Name: "cilium-agent"})
}

// Flannel adds flannel's agent with its net-conf.json.
func (c *Cluster) Flannel(netConf string) {
	c.T.Helper()
	c.Agent("kube-flannel-ds", ConfigMap("kube-flannel-cfg", map[string]string{"net-conf.json": netConf}), v1.Container{Name: "kube-flannel"})
}
