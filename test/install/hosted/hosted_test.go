//go:build linux

// Package hosted runs the controllers in one real cluster for another, as docs/how-to/run-in-a-management-cluster.md
// says, with the real sidecars. The cloud is the simulator, and the node service does not run.
package hosted_test

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/barepod"
	"underlay/test/internal/helm"
	"underlay/test/internal/sidecars"
	"underlay/test/internal/testcluster"
)

const (
	system   = metav1.NamespaceSystem
	tenant   = "blue"
	driver   = "cinder.csi.openstack.org"
	zoneKey  = "topology.cinder.csi.openstack.org/zone"
	patience = 2 * time.Minute
)

var sidecarNames = []string{"csi-provisioner", "csi-attacher", "csi-resizer", "csi-snapshotter"}

// chart is one that is installed in both clusters.
type chart struct{ name, account, deployment, values string }

var charts = []chart{
	{sandbox.ControllerName, "cloud-controller-manager", sandbox.ControllerName, "image.check=false,cluster.name=blue,cluster.cidr=10.244.0.0/16"},
	{"openstack-cinder-csi", "csi-cinder-controller-sa", "openstack-cinder-csi-controllerplugin", "csi.plugin.image.check=false,clusterID=blue"},
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func named(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Name: name} }

func TestHosted(t *testing.T) {
	skip.Lab(t)
	binaries, err := kube.Build(t.Context(), kube.LogProgress(os.Stderr), kube.Etcd, kube.APIServer, kube.ControllerManager)
	must(t, err)
	programs := build(t)
	workload := testcluster.Start(t, sandbox.Options{Binaries: binaries})
	management := startManagement(t, binaries, programs)
	kubetest.Create(t, management.Client.CoreV1().Namespaces(), &v1.Namespace{
		ObjectMeta: metav1.ObjectMeta{Name: tenant, Labels: map[string]string{"pod-security.kubernetes.io/enforce": "restricted"}},
	})
	secrets := management.Client.CoreV1().Secrets(tenant)
	kubetest.Create(t, secrets, &v1.Secret{ObjectMeta: named("cloud-config"), StringData: map[string]string{"cloud.conf": workload.CloudConf()}})

	var pods []*barepod.Pod
	for _, c := range charts {
		// An installation of both halves becomes the workload cluster's, and Helm 3 and 4 take turns.
		c.helm(t, helm.V4, workload.Kubeconfig(), system, "logVerbosityLevel=2")
		c.helm(t, helm.V3, workload.Kubeconfig(), system, "hosted.cluster=workload")
		kubetest.Create(t, secrets, &v1.Secret{ObjectMeta: named(c.account), Data: map[string][]byte{"value": kubeconfigOf(t, workload, c.account)}})
		for _, version := range []helm.Version{helm.V3, helm.V4} {
			c.helm(t, version, management.Plane.Kubeconfig(), tenant, "hosted.cluster=management,hosted.kubeconfigSecret="+c.account)
		}
		deployment := kubetest.Get[*appsv1.Deployment](t, management.Client.AppsV1().Deployments(tenant), c.deployment)
		pods = append(pods, management.Start(t, tenant, deployment.Spec.Template.Spec))
	}

	member, err := workload.Join(t.Context(), "node-1")
	must(t, err)
	workload.Settled(patience)
	serveService(t, workload)
	attachVolume(t, workload, member, "csi-cinder-sc-delete")
	expectApart(t, workload, management.Client)
	for _, pod := range pods {
		for line := range strings.Lines(pod.Log()) {
			if strings.Contains(line, "is forbidden") {
				t.Errorf("the workload cluster's release lacks a right: %s", line)
			}
		}
	}
}

func build(t *testing.T) map[string]string {
	t.Helper()
	var err error
	programs := map[string]string{}
	for _, name := range []string{sandbox.ControllerName, "cinder-csi-plugin"} {
		programs[name], err = sandbox.BuildCommand(t.Context(), t.TempDir(), name)
		must(t, err)
	}
	for _, name := range sidecarNames {
		programs[name], err = sidecars.Program(t.Context(), name)
		must(t, err)
	}
	return programs
}

// startManagement starts an empty cluster that can run the programs.
func startManagement(t *testing.T, binaries kube.Binaries, programs map[string]string) barepod.Host {
	t.Helper()
	plane, err := kube.Start(t.Context(), kube.Options{Dir: t.TempDir(), Binaries: binaries})
	must(t, err)
	t.Cleanup(func() { must(t, plane.Stop()) })
	config, err := plane.RESTConfig()
	must(t, err)
	client, err := kubernetes.NewForConfig(config)
	must(t, err)
	return barepod.Host{Plane: plane, Client: client, Programs: programs}
}

func (c chart) helm(t *testing.T, version helm.Version, kubeconfig, namespace, values string) {
	t.Helper()
	_, err := helm.Exec(t, version, kubeconfig, "upgrade", "--install", "-n", namespace, c.name, "../../../charts/"+c.name, "--set", c.values+","+values)
	must(t, err)
}

// kubeconfigOf has no rights but those of a ServiceAccount.
func kubeconfigOf(t *testing.T, w *testcluster.World, account string) []byte {
	t.Helper()
	config, err := clientcmd.LoadFromFile(w.Kubeconfig())
	must(t, err)
	config.AuthInfos["admin"] = &clientcmdapi.AuthInfo{Token: barepod.Host{Client: w.Client}.Token(t, system, account, "")}
	content, err := clientcmd.Write(*config)
	must(t, err)
	return content
}

func serveService(t *testing.T, w *testcluster.World) {
	t.Helper()
	services := w.Client.CoreV1().Services(metav1.NamespaceDefault)
	kubetest.Create(t, services, &v1.Service{ObjectMeta: named("web"), Spec: v1.ServiceSpec{Type: v1.ServiceTypeLoadBalancer, Ports: []v1.ServicePort{{Port: 80}}}})
	w.Until(patience, "the Service has an address", func(context.Context) bool {
		return len(kubetest.Get[*v1.Service](t, services, "web").Status.LoadBalancer.Ingress) > 0
	})
}

// attachVolume stands in for the kubelet, which registers the driver, and for a pod, which asks for an attachment.
func attachVolume(t *testing.T, w *testcluster.World, member *sandbox.Member, class string) {
	t.Helper()
	kubetest.Update(t, w.Client.CoreV1().Nodes(), member.Name, func(node *v1.Node) { node.Labels[zoneKey] = "nova" })
	kubetest.Create(t, w.Client.StorageV1().CSINodes(), &storagev1.CSINode{ObjectMeta: named(member.Name), Spec: storagev1.CSINodeSpec{
		Drivers: []storagev1.CSINodeDriver{{Name: driver, NodeID: member.ServerID, TopologyKeys: []string{zoneKey}}},
	}})
	claims := w.Client.CoreV1().PersistentVolumeClaims(metav1.NamespaceDefault)
	scheduled := metav1.ObjectMeta{Name: "data", Annotations: map[string]string{"volume.kubernetes.io/selected-node": member.Name}}
	claim := kubetest.Create(t, claims, &v1.PersistentVolumeClaim{ObjectMeta: scheduled, Spec: v1.PersistentVolumeClaimSpec{
		AccessModes: []v1.PersistentVolumeAccessMode{v1.ReadWriteOnce}, StorageClassName: &class,
		Resources: v1.VolumeResourceRequirements{Requests: v1.ResourceList{v1.ResourceStorage: resource.MustParse("1Gi")}},
	}})
	w.Until(patience, "the claim is bound", func(context.Context) bool {
		claim = kubetest.Get[*v1.PersistentVolumeClaim](t, claims, "data")
		return claim.Status.Phase == v1.ClaimBound
	})
	volume := kubetest.Get[*v1.PersistentVolume](t, w.Client.CoreV1().PersistentVolumes(), claim.Spec.VolumeName)
	kubetest.Create(t, w.Client.StorageV1().VolumeAttachments(), &storagev1.VolumeAttachment{ObjectMeta: named("data"), Spec: storagev1.VolumeAttachmentSpec{
		Attacher: driver, NodeName: member.Name, Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &volume.Name},
	}})
	w.Until(patience, "the volume is attached", func(context.Context) bool { return len(w.Cloud.Volume(volume.Spec.CSI.VolumeHandle).Attachments) == 1 })
}

// expectApart checks what each cluster must not have.
func expectApart(t *testing.T, w *testcluster.World, management kubernetes.Interface) {
	t.Helper()
	ctx, all := t.Context(), metav1.ListOptions{}
	w.Until(patience, "each sidecar has its lease in the workload cluster", func(context.Context) bool {
		leases, err := w.Client.CoordinationV1().Leases(system).List(ctx, all)
		must(t, err)
		held := 0
		for _, lease := range leases.Items {
			held += strings.Count(lease.Name, "cinder-csi-openstack-org")
		}
		return held == len(sidecarNames)
	})
	secrets, err := w.Client.CoreV1().Secrets("").List(ctx, metav1.ListOptions{FieldSelector: "type!=helm.sh/release.v1"})
	must(t, err)
	deployments, err := w.Client.AppsV1().Deployments("").List(ctx, all)
	must(t, err)
	daemons, err := w.Client.AppsV1().DaemonSets("").List(ctx, all)
	must(t, err)
	if len(secrets.Items)+len(deployments.Items) > 0 || len(daemons.Items) != 1 {
		t.Errorf("the workload cluster has %d Secrets, %d Deployments and %d DaemonSets, want only the node service", len(secrets.Items), len(deployments.Items), len(daemons.Items))
	}
	leases, err := management.CoordinationV1().Leases(tenant).List(ctx, all)
	must(t, err)
	roles, err := management.RbacV1().ClusterRoles().List(ctx, metav1.ListOptions{LabelSelector: "app.kubernetes.io/managed-by=Helm"})
	must(t, err)
	if len(leases.Items)+len(roles.Items) > 0 {
		t.Errorf("the management cluster has %d leases and %d ClusterRoles, want none", len(leases.Items), len(roles.Items))
	}
}
