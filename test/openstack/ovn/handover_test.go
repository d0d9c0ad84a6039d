//go:build linux

package ovn_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/packets"
	"underlay/test/internal/sidecars"
	"underlay/test/internal/testcluster"
)

// devices is the environment variable with the folder where a test bed with loop devices shows what each server has.
const devices = "UNDERLAY_OPENSTACK_DEVICES"

// side is one of two clusters, with one node, the CSI driver and its provisioner. Both have the same names.
type side struct {
	*suite
	name   string
	driver csi.ControllerClient
}

// TestHandover_TwoClusters moves an address and a volume between two control planes, under constant requests.
func TestHandover_TwoClusters(t *testing.T) {
	if os.Getenv("UNDERLAY_HANDOVER") == "" {
		skip.Missing(t, "handover", "make test-handover runs it, on an OpenStack with OVN, Octavia, Cinder and loop devices")
	}
	cloud := openCloud(t)
	tool := build(t, "underlay")
	old, next := newSide(t, cloud, 1), newSide(t, cloud, 2)
	kubetest.Create(t, old.Client.CoreV1().PersistentVolumeClaims("default"), &corev1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{Name: "data"}, Spec: corev1.PersistentVolumeClaimSpec{
			AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}, StorageClassName: new("standard"),
			Resources: corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}},
		},
	})
	backup, data := old.volume(t), bytes.Repeat([]byte("moved, not copied\n"), 1<<14)
	old.onDevice(t, backup, func(device *os.File) error { _, err := device.Write(data); return errors.Join(err, device.Sync()) })
	address := old.Address("web")
	replaced := next.floatingIP(t, next.Address("web"))
	old.served(t, "tcp", packets.OutsideAddress, address+":80", old.name)
	stop := old.request(t, address+":80")

	handover := func(want int, args ...string) string {
		t.Helper()
		run := exec.CommandContext(t.Context(), tool, append([]string{"handover", "--kubeconfig", next.Kubeconfig(), "--cloud-config", next.CloudConfPath(), "--from-kubeconfig", old.Kubeconfig()}, args...)...)
		out, err := run.CombinedOutput()
		if t.Logf("underlay handover %s\n%s", strings.Join(args, " "), out); run.ProcessState.ExitCode() != want {
			t.Fatalf("got %v, want exit code %d", err, want)
		}
		return string(out)
	}
	if out := handover(1, "pvc/data", "--apply"); !strings.Contains(out, "still attached") {
		t.Error("an attached volume is not refused")
	}
	old.detach(t, backup)
	handover(2)
	handover(0, "--apply")
	next.served(t, "tcp", packets.OutsideAddress, address+":80", next.name)
	old.Until(time.Minute, "the old claim is Lost", func(context.Context) bool {
		return kubetest.Get(t, old.Client.CoreV1().PersistentVolumeClaims("default"), "data").Status.Phase == corev1.ClaimLost
	})

	old.undo(t, backup)
	old.Forget("web")
	uid := kubetest.Get(t, old.Client.CoreV1().Namespaces(), "kube-system").UID
	if out, err := exec.CommandContext(t.Context(), tool, "cleanup", "--cloud-config", old.CloudConfPath(), "--cluster-id", string(uid),
		"--cluster-name", "kubernetes", "--by-name", "--delete-volumes", "--yes").CombinedOutput(); err != nil {
		t.Errorf("cleanup: %v\n%s", err, out)
	}
	next.served(t, "tcp", packets.OutsideAddress, address+":80", next.name)
	if stop(); next.Address("web") != address {
		t.Errorf("the new Service shows %s, want %s", next.Address("web"), address)
	}
	if out := handover(0); strings.Contains(out, "swapped") {
		t.Error("the right direction gets a warning")
	}
	must(t, cloud.CheckFloatingIP(t.Context(), replaced))
	moved, got := next.volume(t), make([]byte, len(data))
	next.onDevice(t, moved, func(device *os.File) error { _, err := io.ReadFull(device, got); return err })
	if !bytes.Equal(got, data) {
		t.Errorf("read %.40q, want what the old cluster wrote", got)
	}

	next.detach(t, moved)
	must(t, next.Client.CoreV1().PersistentVolumeClaims("default").Delete(t.Context(), "data", metav1.DeleteOptions{}))
	next.Forget("web")
	next.Until(balancerTime, "the new cluster has deleted the volume", func(ctx context.Context) bool {
		volumes, err := cloud.Volumes(ctx)
		return err == nil && len(volumes) == 0
	})
}

func must(t *testing.T, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}

func build(t *testing.T, name string) string {
	t.Helper()
	program, err := sandbox.BuildCommand(t.Context(), t.TempDir(), name)
	must(t, err)
	return program
}

func newSide(t *testing.T, cloud *packets.Cloud, n int) *side {
	t.Helper()
	s := &side{suite: newSuite(t, cloud, netip.MustParsePrefix(fmt.Sprintf("10.244.%d.0/20", 16*n))), name: fmt.Sprint("node-", n)}
	if earlier := os.Getenv("UNDERLAY_HANDOVER_OLD"); earlier != "" && n == 1 { // the controller manager of an earlier release
		s.Use(earlier, nil)
		meta := metav1.ObjectMeta{Name: "annotate"} // a right that its manifests gave
		kubetest.Create(t, s.Client.RbacV1().Roles("default"), &rbacv1.Role{ObjectMeta: meta, Rules: []rbacv1.PolicyRule{
			{APIGroups: []string{""}, Resources: []string{"services"}, Verbs: []string{"patch"}},
		}})
		kubetest.Create(t, s.Client.RbacV1().RoleBindings("default"), &rbacv1.RoleBinding{
			ObjectMeta: meta, RoleRef: rbacv1.RoleRef{Kind: "Role", Name: meta.Name},
			Subjects: []rbacv1.Subject{{Kind: "ServiceAccount", Namespace: metav1.NamespaceSystem, Name: "cloud-controller-manager"}},
		})
	}
	s.Lead()
	s.JoinAll(n, n)
	s.Untainted(s.name)
	s.nodes[s.name] = packets.Pod{Host: packets.NewHost(t, s.name, s.Member(s.name).ServerID)}
	s.Serve("web", nil, testcluster.TCP(80))
	s.answer("web", s.name)
	kubetest.Create(t, s.Client.StorageV1().StorageClasses(), &storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: "standard"}, Provisioner: "cinder.csi.openstack.org"})

	dir := t.TempDir()
	socket := filepath.Join(dir, "csi.sock")
	provisioner, err := sidecars.Program(t.Context(), "csi-provisioner")
	must(t, err)
	for _, spec := range []kube.ProcessSpec{
		{Name: "driver", Path: build(t, "cinder-csi-plugin"), Args: []string{"--endpoint=unix://" + socket, "--cloud-config=" + s.CloudConfPath(), "--cluster=kubernetes", "--provide-node-service=false", "--with-topology=false"}},
		{Name: "provisioner", Path: provisioner, Args: []string{"--csi-address=" + socket, "--extra-create-metadata", "--default-fstype=ext4", "--timeout=1m"}},
	} {
		spec.Env, spec.LogFile = []string{"KUBECONFIG=" + s.Kubeconfig()}, filepath.Join(dir, spec.Name+".log")
		process, err := kube.StartProcess(t.Context(), spec)
		must(t, err)
		t.Cleanup(func() {
			if _ = process.Stop(5 * time.Second); t.Failed() { // it ends by the signal
				t.Logf("%s:\n%s", spec.Name, process.LogTail(15))
			}
		})
	}
	connection, err := grpc.NewClient("unix://"+socket, grpc.WithTransportCredentials(insecure.NewCredentials()))
	must(t, err)
	t.Cleanup(func() { _ = connection.Close() })
	s.driver = csi.NewControllerClient(connection)
	return s
}

// floatingIP returns the ID of an attached address. The test releases it at its end: the cloud's own clean-up finds only
// those that are attached then.
func (s *side) floatingIP(t *testing.T, address string) string {
	t.Helper()
	all, err := s.cloud.FloatingIPs(t.Context(), s.cloud.Net.RouterID)
	must(t, err)
	for _, ip := range all {
		if ip.Address == address {
			t.Cleanup(func() { must(t, s.cloud.DeleteFloatingIP(context.WithoutCancel(t.Context()), ip.ID)) })
			return ip.ID
		}
	}
	t.Fatalf("%s is none of %v", address, all)
	return ""
}

// request asks an address twenty times a second until the returned function is called. None may be lost.
func (s *side) request(t *testing.T, to string) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		answers := map[string]int{}
		for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			answer, err := s.away.Ask("tcp", packets.OutsideAddress, to)
			if answers[answer]++; err != nil {
				t.Errorf("a request was lost at %s: %v", time.Now().Format(time.TimeOnly), err)
			}
		}
		t.Logf("answers: %v", answers)
	})
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return stop
}

// volume returns the PersistentVolume of the claim data, once that is bound.
func (s *side) volume(t *testing.T) *corev1.PersistentVolume {
	t.Helper()
	var claim *corev1.PersistentVolumeClaim
	s.Until(2*time.Minute, "the claim is bound", func(context.Context) bool {
		claim = kubetest.Get(t, s.Client.CoreV1().PersistentVolumeClaims("default"), "data")
		return claim.Status.Phase == corev1.ClaimBound
	})
	return kubetest.Get(t, s.Client.CoreV1().PersistentVolumes(), claim.Spec.VolumeName)
}

// attach asks the driver as external-attacher does.
func (s *side) attach(ctx context.Context, pv *corev1.PersistentVolume) error {
	_, err := s.driver.ControllerPublishVolume(ctx, &csi.ControllerPublishVolumeRequest{
		VolumeId: pv.Spec.CSI.VolumeHandle, VolumeContext: pv.Spec.CSI.VolumeAttributes, NodeId: s.Member(s.name).ServerID,
		VolumeCapability: &csi.VolumeCapability{
			AccessType: &csi.VolumeCapability_Mount{Mount: &csi.VolumeCapability_MountVolume{FsType: pv.Spec.CSI.FSType}},
			AccessMode: &csi.VolumeCapability_AccessMode{Mode: csi.VolumeCapability_AccessMode_SINGLE_NODE_WRITER},
		},
	})
	return err
}

func (s *side) detach(t *testing.T, pv *corev1.PersistentVolume) {
	t.Helper()
	_, err := s.driver.ControllerUnpublishVolume(t.Context(), &csi.ControllerUnpublishVolumeRequest{VolumeId: pv.Spec.CSI.VolumeHandle, NodeId: s.Member(s.name).ServerID})
	must(t, err)
}

// onDevice attaches a volume, and uses its device at the node.
func (s *side) onDevice(t *testing.T, pv *corev1.PersistentVolume, use func(*os.File) error) {
	t.Helper()
	must(t, s.attach(t.Context(), pv))
	device, err := os.OpenFile(filepath.Join(os.Getenv(devices), s.Member(s.name).ServerID, "by-id", "virtio-"+pv.Spec.CSI.VolumeHandle[:20]), os.O_RDWR, 0)
	must(t, err)
	must(t, errors.Join(use(device), device.Close()))
}

// undo puts the PersistentVolume back as a backup has it, tries to attach it, and deletes its claim.
func (s *side) undo(t *testing.T, backup *corev1.PersistentVolume) {
	t.Helper()
	volumes := s.Client.CoreV1().PersistentVolumes()
	kubetest.Update(t, volumes, backup.Name, func(pv *corev1.PersistentVolume) { pv.Annotations, pv.Spec = backup.Annotations, backup.Spec })
	if err := s.attach(t.Context(), backup); err == nil || !strings.Contains(err.Error(), "handed over") {
		t.Errorf("the old cluster attaches the volume: got %v, want a refusal", err)
	}
	must(t, s.Client.CoreV1().PersistentVolumeClaims("default").Delete(t.Context(), "data", metav1.DeleteOptions{}))
	s.Until(2*time.Minute, "the old PersistentVolume is deleted", func(ctx context.Context) bool {
		all, err := volumes.List(ctx, metav1.ListOptions{})
		return err == nil && len(all.Items) == 0
	})
}
