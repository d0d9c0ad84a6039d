package cleanup

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/kubernetes"
	kubetesting "k8s.io/client-go/testing"

	"underlay/cli/connect"
	"underlay/cli/leftovers"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

func clusterMetadata(name, id string) map[string]string {
	return map[string]string{block.MetadataCluster: name, block.MetadataClusterID: id}
}

// Temporary volumes are deleted with their source, without checks of their own.
func TestBackedUpThrough_OnlyUnusedTemporaryVolumes(t *testing.T) {
	data := projectData{Snapshots: []block.Snapshot{{ID: "other", VolumeID: "unrelated"}, {ID: "hourly", VolumeID: "source"}}}
	for name, tc := range map[string]struct {
		volume block.Volume
		want   string
	}{
		"temporary":          {block.Volume{Description: block.TemporaryDescription}, "source"},
		"attached":           {block.Volume{Description: block.TemporaryDescription, Attachments: []block.Attachment{{ServerID: "server"}}}, ""},
		"restored for a PVC": {block.Volume{}, ""},
	} {
		tc.volume.SourceSnapshotID = "hourly"
		if got := data.sourceOfTemporaryVolume(tc.volume); got != tc.want {
			t.Errorf("%s: got source %q, want %q", name, got, tc.want)
		}
	}
}

func TestFamilies_KeepDataThatOthersMayUse(t *testing.T) {
	type input struct {
		projectData
		dataSelection
	}
	attached := []block.Attachment{{ServerID: "server"}}
	addAttached := func(in *input, metadata map[string]string) {
		in.Volumes = append(in.Volumes, block.Volume{ID: "second", Metadata: metadata, Attachments: attached})
	}
	byName := func(in *input) { in.UID, in.Volumes[0].Metadata = "", clusterMetadata("prod", "") }
	neighbor := func(in *input, life leftovers.Life) {
		byName(in)
		in.Neighbours = []neighbour{{leftovers.Cluster{UID: green.UID, Names: []string{"prod"}}, life}}
	}
	running := leftovers.Life{Members: sets.New("server")}
	for name, tc := range map[string]struct {
		edit      func(*input)
		deletable bool
	}{
		"unused":                               {func(*input) {}, true},
		"attached to the cluster's own server": {func(in *input) { in.Volumes[0].Attachments, in.Owners.Own = attached, sets.New("server") }, false},
		"volume with the name is in use":       {func(in *input) { addAttached(in, clusterMetadata("prod", "")) }, false},
		"volume with the ID is in use":         {func(in *input) { in.RequireName = true; addAttached(in, clusterMetadata("other", blue.UID)) }, false},
		"another cluster references a second volume": {func(in *input) {
			in.Volumes = append(in.Volumes, block.Volume{ID: "second", Metadata: in.Volumes[0].Metadata})
			in.KubeCluster.Volumes = map[string]*v1.PersistentVolume{"second": {}}
		}, false},
		"only a backup, PersistentVolumes unreadable": {func(in *input) {
			in.Backups = []block.Backup{{ID: "daily", VolumeID: "first", Metadata: in.Volumes[0].Metadata}}
			in.Volumes, in.KubeCluster.VolumesErr = nil, errEtcd
		}, false},
		"by name":                             {byName, true},
		"by name, neighbor is unreadable":     {func(in *input) { neighbor(in, leftovers.Life{Unread: true}) }, false},
		"by name, neighbor has a boot volume": {func(in *input) { neighbor(in, running); addAttached(in, nil) }, false},
		"by name, neighbor has a handed-over volume": {func(in *input) {
			neighbor(in, running)
			addAttached(in, map[string]string{block.MetadataCluster: green.UID, block.MetadataHandedOverTo: "pv-second"})
		}, false},
		"by name, only the neighbor's driver has it": {func(in *input) {
			neighbor(in, running)
			in.Neighbours[0].Names, in.Volumes[0].Metadata = nil, clusterMetadata("prod", green.UID)
		}, false},
		"by name, the kubeconfig's cluster has it": {func(in *input) { in.UID, in.KubeCluster = "", kubeCluster{UID: blue.UID, Protected: true} }, false},
		"by name, a running node has it": {func(in *input) {
			byName(in)
			in.ServersWithPods, in.KubeCluster = sets.New("server"), kubeCluster{Nodes: sets.New("server"), Protected: true}
		}, false},
	} {
		in := input{
			projectData{Volumes: []block.Volume{{ID: "first", Metadata: clusterMetadata("prod", blue.UID)}}},
			dataSelection{Names: []string{"prod"}, UID: blue.UID, Servers: map[string]string{"server": "prod-worker"}},
		}
		tc.edit(&in)
		if got := in.Families(in.projectData)[0].Decision; got.deletable != tc.deletable {
			t.Errorf("%s: got %+v, want deletable: %t", name, got, tc.deletable)
		}
	}
}

func TestFamilies_OmitBackupsOfOthers(t *testing.T) {
	got := dataSelection{Names: []string{"prod"}, UID: blue.UID}.Families(projectData{Backups: []block.Backup{
		{ID: "of a user", VolumeID: "a"},
		{ID: "of another cluster", VolumeID: "b", Metadata: clusterMetadata("prod", green.UID)},
	}})
	for _, family := range got {
		t.Errorf("got %v selected", family.Backups)
	}
}

func TestCleanup_FailedRecheckDeletesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		w.volumeWithCopies()
		work := w.late(func() {
			w.Cloud.AddFault(simulator.Fault{Match: "GET /snapshots/detail", Status: http.StatusForbidden})
		}, func(o *Options) { o.VolumeCluster, o.DeleteVolumes = "prod", true })
		if work.count(done) > 0 || !strings.Contains(work.failures(), "list snapshots") {
			t.Errorf("snapshots are unreadable: got %d deletions and failures %q", work.count(done), work.failures())
		}

		_, client := w.Client()
		w.Cloud.AddFault(simulator.Fault{Match: "GET /v2/lbaas/listeners", Status: http.StatusForbidden})
		err := deleteCertificate(client, w.Cloud.AddSecret("web", []byte("key")), "shop/web", "web-tls").do(t.Context())
		if err == nil {
			t.Error("listeners are unreadable: the certificate was deleted")
		}
	})
}

func TestGuard_RunningClusterOfKubeconfigFlag(t *testing.T) {
	api := kubetest.NewAPI(&v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: metav1.NamespaceSystem, UID: "running"}})
	for name, tc := range map[string]struct {
		options Options
		refused bool
	}{
		"another ID":          {Options{ClusterID: green.UID}, false},
		"no ID":               {Options{StrayPorts: true}, true},
		"cluster name":        {Options{ClusterID: green.UID, ClusterName: "prod", ByName: true}, true},
		"name of the backups": {Options{ClusterID: green.UID, VolumeCluster: "prod", DeleteBackups: true}, true},
		"name of the volumes": {Options{ClusterID: green.UID, VolumeCluster: "prod", DeleteVolumes: true}, true},
		"pod CIDR":            {Options{ClusterID: green.UID, CIDRs: podCIDRs}, true},
	} {
		o := newJob(tc.options)
		o.Target = connect.Options{Kubeconfig: "the test's own", Dial: func(string) (kubernetes.Interface, error) { return api, nil }}
		if err := o.guard(t.Context(), io.Discard, leftovers.Project{}); (err != nil) != tc.refused || err == nil && !o.kubeCluster.Protected {
			t.Errorf("%s: got %v and protected: %t, want refused: %t", name, err, o.kubeCluster.Protected, tc.refused)
		}
	}
}

func TestGuard_RefusesIfUnreadClusterMayRun(t *testing.T) {
	server := leftovers.Project{Servers: map[string]string{"server": "worker"}}
	unreadMembers := server
	unreadMembers.Balancers = []tree.Balancer{{ID: "lb", Tags: []string{blue.Tag()}}}
	unreadMembers.Pools = []tree.Pool{{BalancerID: "lb", MemberIDs: []string{"member"}}}
	dropped := unreadCluster{loginErr: &net.OpError{Op: "dial", Err: syscall.ETIMEDOUT}}.client
	closedTunnel := unreadCluster{loginErr: &net.OpError{Op: "dial", Addr: &net.TCPAddr{IP: net.IPv4zero}, Err: syscall.ECONNREFUSED}}.client
	for name, tc := range map[string]struct {
		target  connect.Options
		project leftovers.Project
	}{
		"members are unreadable":      {connect.Options{Dial: dropped}, unreadMembers},
		"--kubeconfig, timeout":       {target: connect.Options{Kubeconfig: "the test's own", Dial: dropped}},
		"--kubeconfig, closed tunnel": {connect.Options{Kubeconfig: "the test's own", Dial: closedTunnel}, server},
		"--context does not exist":    {target: connect.Options{Context: "typo"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			if err := newJob(Options{ClusterID: blue.UID, Target: tc.target}).guard(t.Context(), io.Discard, tc.project); err == nil {
				t.Errorf("%s: the cleanup was allowed", name)
			}
		})
	}
}

func TestRunningManager_UnreadableLeaseIsNoProof(t *testing.T) {
	api := kubetest.NewAPI()
	api.PrependReactor("get", "leases", func(kubetesting.Action) (bool, runtime.Object, error) { return true, nil, errEtcd })
	if sign, err := runningManager(t.Context(), api); err == nil {
		t.Errorf("got %q, want an error", sign)
	}
}

func TestAllowStep_OtherOrphansDoNotCount(t *testing.T) {
	search := orphanSearch{state: &connect.Cluster{}, project: leftovers.Project{
		Balancers: []tree.Balancer{{ID: "orphan", Name: "kube_service_blue_shop_old", Tags: []string{blue.Tag()}}},
	}}
	search.state.Kubernetes, search.state.UID = kubetest.NewAPI(), blue.UID
	for id, allowed := range map[string]bool{"orphan": true, "in use": false} {
		deletion := plan.DeleteLoadBalancer{ID: id, Label: search.project.Balancers[0].Label(), Cascade: true}
		if err := search.allowStep(t.Context(), deletion); (err == nil) != allowed {
			t.Errorf("%s: got %v, want allowed: %t", id, err, allowed)
		}
	}
}

// runsSteps reports whether a cleanup with these options carries out its plan.
func runsSteps(t *testing.T, o Options) (ran bool) {
	t.Helper()
	deletion := &task{text: "delete", do: func(context.Context) error { ran = true; return nil }}
	work := &cleanupPlan{phases: [][]chain{{{deletion}}}, stepTimeout: readTimeout}
	if err := newJob(o).execute(t.Context(), io.Discard, work); ran && err != nil {
		t.Error(err)
	}
	return ran
}

func TestExecute_JSONNeedsYes(t *testing.T) {
	for _, yes := range []bool{false, true} {
		if got := runsSteps(t, Options{JSON: true, Yes: yes}); got != yes {
			t.Errorf("--yes=%t: steps ran: %t", yes, got)
		}
	}
}

func TestOtherUser_NamesForeignServer(t *testing.T) {
	selection := dataSelection{Servers: map[string]string{"server": "worker"}}
	if got := selection.DescribeOtherUser(volumeCluster{Servers: sets.New("server")}); !strings.Contains(got, "worker") {
		t.Errorf("got %q, want the server that has the volumes", got)
	}
}

func TestIdentifyCluster_UnknownErrorIsNoSignOfDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, err := unreadCluster{dial: func(context.Context, string, string) (net.Conn, error) { return nil, http.ErrSchemeMismatch }}.client("")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := identifyCluster(t.Context(), client); err == nil || isUnreachable(err) {
			t.Errorf("got %v, want an error that does not count as unreachable", err)
		}
	})
}
