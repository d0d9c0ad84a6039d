package controller_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"github.com/go-logr/logr"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/telemetry"
	"underlay/internal/testing/cloudtest"
	"underlay/pkg/openstack/session"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/controller"
	simulator "underlay/sandbox/openstack"
)

// TestMain keeps the log out of the way unless the tests run with -v.
func TestMain(m *testing.M) {
	flag.Parse()
	if !testing.Verbose() {
		klog.SetLogger(logr.Discard())
	}
	os.Exit(m.Run())
}

const (
	gib     = int64(1) << 30
	cluster = "blue"
)

// testCloud is a simulated cloud with servers, and driver processes on it. It runs in a synctest bubble: an hour of it
// takes no time.
type testCloud struct {
	t     *testing.T
	cloud *cloudtest.Cloud
	nodes []string // ids of servers
	// storage are the options of the clients of the processes to come.
	storage storage.Options
}

func newCloud(t *testing.T, nodes int, change ...func(*simulator.Options)) *testCloud {
	t.Helper()
	o := simulator.Options{}
	for _, c := range change {
		c(&o)
	}
	w := &testCloud{t: t, cloud: cloudtest.New(o)}
	w.cloud.SetQuota(w.cloud.ProjectID(), "port", -1)
	for _, resource := range []string{"volumes", "gigabytes", "snapshots", "backups", "backup_gigabytes"} {
		w.cloud.SetVolumeQuota(w.cloud.ProjectID(), resource, -1)
	}
	w.cloud.SetLatency(simulator.LatencyProfile{Read: 20 * time.Millisecond, Write: 50 * time.Millisecond})
	w.cloud.SetVolumePace(simulator.VolumePace{
		Create: 3 * time.Second, Delete: 2 * time.Second, Extend: 2 * time.Second, Retype: 5 * time.Second,
		Attach: 3 * time.Second, Detach: 3 * time.Second, Snapshot: 2 * time.Second, Backup: 10 * time.Second, Group: 2 * time.Second,
	})
	for i := range nodes {
		w.nodes = append(w.nodes, w.cloud.Boot(fmt.Sprintf("node-%03d", i)).ID)
	}
	return w
}

// process is one running driver.
type process struct {
	*controller.Service
	w          *testCloud
	client     *storage.Client
	connection *connection
	claims     claims

	mu     sync.Mutex
	events []string
}

// Event implements controller.EventRecorder.
func (p *process) Event(_ context.Context, subject controller.Subject, e telemetry.Event, _, message string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, name, _ := strings.Cut(subject.String(), " ")
	p.events = append(p.events, e.Reason+" "+name+" "+message)
}

// wantEvent asserts that an event of the reason has all of the words.
func (p *process) wantEvent(reason string, words ...string) {
	p.w.t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !slices.ContainsFunc(p.events, func(e string) bool {
		return strings.HasPrefix(e, reason+" ") && !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(e, word) })
	}) {
		p.w.t.Errorf("no event %s has %q: %q", reason, words, slices.Compact(slices.Clone(p.events)))
	}
}

// hasEvent reports whether an event of the reason was announced.
func (p *process) hasEvent(reason string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.events, func(e string) bool { return strings.HasPrefix(e, reason+" ") })
}

// claims are the annotations of claims by name.
type claims map[string]map[string]string

// Annotations implements controller.Claims.
func (c claims) Annotations(_ context.Context, claim controller.Claim) (map[string]string, error) {
	found, ok := c[claim.Namespace+"/"+claim.Name]
	if !ok {
		return nil, fmt.Errorf("PVC %v: %w", claim, cloud.ErrNotFound)
	}
	return found, nil
}

// connection is a process's connection. It can be cut forever after some calls, as it
// is when a process is killed.
type connection struct {
	next http.RoundTripper

	mu       sync.Mutex
	calls    int
	lastCall int // the call after which nothing comes back; 0 never
}

var errKilled = errors.New("the process was killed")

func (c *connection) RoundTrip(r *http.Request) (*http.Response, error) {
	c.mu.Lock()
	if c.lastCall > 0 && c.calls >= c.lastCall {
		c.mu.Unlock()
		return nil, errKilled
	}
	c.calls++
	final := c.lastCall > 0 && c.calls == c.lastCall
	c.mu.Unlock()
	answer, err := c.next.RoundTrip(r)
	if final && err == nil {
		_ = answer.Body.Close()
		return nil, errKilled
	}
	return answer, err
}

func (c *connection) dead() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lastCall > 0 && c.calls >= c.lastCall
}

// start runs a driver with the usual options.
func (tc *testCloud) start(change ...func(*controller.Options)) *process {
	tc.t.Helper()
	return tc.startAs(cluster, nil, change...)
}

// startAs runs a driver for a cluster, with further clouds beside its default one.
func (tc *testCloud) startAs(cluster string, others map[string]controller.Cloud, change ...func(*controller.Options)) *process {
	tc.t.Helper()
	p := &process{w: tc, connection: &connection{next: tc.cloud.Transport()}, claims: claims{}}
	on := cloudtest.Client(tc.t, tc.cloud, session.New, session.Options{Transport: p.connection, RequestsPerSecond: 1000, Burst: 1000})
	p.client = storage.New(on, tc.storage)
	o := controller.Options{Topology: true, Claims: p.claims}
	for _, c := range change {
		c(&o)
	}
	clouds := map[string]controller.Cloud{"own": p.client}
	maps.Copy(clouds, others)
	var err error
	p.Service, err = controller.New(clouds, "own", cluster, p, o)
	if err != nil {
		tc.t.Fatal(err)
	}
	return p
}

// isRetriable reports whether a sidecar asks again after a code: for the others it takes
// the RPC for failed, with nothing left behind.
func isRetriable(code codes.Code) bool {
	return slices.Contains([]codes.Code{codes.Canceled, codes.DeadlineExceeded, codes.Unavailable, codes.Aborted}, code)
}

// within runs one RPC with a sidecar's usual patience.
func within[T any](w *testCloud, d time.Duration, call func(ctx context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(w.t.Context(), d)
	defer cancel()
	return call(ctx)
}

// once runs one RPC.
func once[Q, A any](w *testCloud, call func(context.Context, Q) (A, error), request Q) (A, error) {
	return within(w, time.Minute, func(ctx context.Context) (A, error) { return call(ctx, request) })
}

// must runs one RPC that has to succeed at once.
func must[Q, A any](w *testCloud, call func(context.Context, Q) (A, error), request Q) A {
	w.t.Helper()
	answer, err := once(w, call, request)
	if err != nil {
		w.t.Fatal(err)
	}
	return answer
}

// refused runs one RPC that has to fail with a code, and with all of the words.
func refused[Q, A any](w *testCloud, call func(context.Context, Q) (A, error), request Q, code codes.Code, words ...string) {
	w.t.Helper()
	_, err := once(w, call, request)
	if status.Code(err) != code {
		w.t.Fatalf("got %v, want %s", err, code)
	}
	for _, word := range words {
		if !strings.Contains(err.Error(), word) {
			w.t.Errorf("the error does not say %q: %v", word, err)
		}
	}
}

func mount(mode csi.VolumeCapability_AccessMode_Mode) *csi.VolumeCapability {
	return &csi.VolumeCapability{
		AccessType: &csi.VolumeCapability_Mount{Mount: &csi.VolumeCapability_MountVolume{FsType: "ext4"}},
		AccessMode: &csi.VolumeCapability_AccessMode{Mode: mode},
	}
}

func raw(mode csi.VolumeCapability_AccessMode_Mode) *csi.VolumeCapability {
	return &csi.VolumeCapability{
		AccessType: &csi.VolumeCapability_Block{Block: &csi.VolumeCapability_BlockVolume{}},
		AccessMode: &csi.VolumeCapability_AccessMode{Mode: mode},
	}
}

const (
	single  = csi.VolumeCapability_AccessMode_SINGLE_NODE_WRITER
	several = csi.VolumeCapability_AccessMode_MULTI_NODE_MULTI_WRITER
)

// createRequest is a request for a volume of a name and size, as the provisioner sends it.
func createRequest(name string, size int64) *csi.CreateVolumeRequest {
	return &csi.CreateVolumeRequest{
		Name: name, CapacityRange: &csi.CapacityRange{RequiredBytes: size * gib}, VolumeCapabilities: []*csi.VolumeCapability{mount(single)},
		Parameters: map[string]string{
			"csi.storage.k8s.io/pvc/name": "claim", "csi.storage.k8s.io/pvc/namespace": "shop", "csi.storage.k8s.io/pv/name": name,
		},
	}
}

func (p *process) create(name string, size int64) *csi.Volume {
	p.w.t.Helper()
	return must(p.w, p.CreateVolume, createRequest(name, size)).GetVolume()
}

func publish(volume, node string) *csi.ControllerPublishVolumeRequest {
	return &csi.ControllerPublishVolumeRequest{VolumeId: volume, NodeId: node, VolumeCapability: mount(single)}
}

func unpublish(volume, node string) *csi.ControllerUnpublishVolumeRequest {
	return &csi.ControllerUnpublishVolumeRequest{VolumeId: volume, NodeId: node}
}

func (p *process) attach(volume, node string) {
	p.w.t.Helper()
	must(p.w, p.ControllerPublishVolume, publish(volume, node))
}

func (p *process) detach(volume, node string) {
	p.w.t.Helper()
	must(p.w, p.ControllerUnpublishVolume, unpublish(volume, node))
}

func (p *process) delete(volume string) {
	p.w.t.Helper()
	must(p.w, p.DeleteVolume, &csi.DeleteVolumeRequest{VolumeId: volume})
}

func (p *process) snapshot(name, volume string, parameters map[string]string) *csi.Snapshot {
	p.w.t.Helper()
	return must(p.w, p.CreateSnapshot, &csi.CreateSnapshotRequest{Name: name, SourceVolumeId: volume, Parameters: parameters}).GetSnapshot()
}

// ready waits as the snapshotter does until a snapshot can be used.
func (p *process) ready(id string) {
	p.w.t.Helper()
	for range 100 {
		if must(p.w, p.GetSnapshot, &csi.GetSnapshotRequest{SnapshotId: id}).GetSnapshot().GetReadyToUse() {
			return
		}
		time.Sleep(time.Second)
	}
	p.w.t.Fatalf("snapshot %s is not ready after 100 s", id)
}

func fromSnapshot(name string, size int64, snapshot string) *csi.CreateVolumeRequest {
	r := createRequest(name, size)
	r.VolumeContentSource = &csi.VolumeContentSource{Type: &csi.VolumeContentSource_Snapshot{Snapshot: &csi.VolumeContentSource_SnapshotSource{SnapshotId: snapshot}}}
	return r
}

func fromVolume(name string, size int64, volume string) *csi.CreateVolumeRequest {
	r := createRequest(name, size)
	r.VolumeContentSource = &csi.VolumeContentSource{Type: &csi.VolumeContentSource_Volume{Volume: &csi.VolumeContentSource_VolumeSource{VolumeId: volume}}}
	return r
}

// status is the status of a volume, "gone" if there is none.
func (tc *testCloud) status(id string) string {
	if v := tc.cloud.Volume(id); v.ID != "" {
		return v.Status
	}
	return string(block.StatusGone)
}

func (tc *testCloud) want(id, status string) {
	tc.t.Helper()
	if got := tc.status(id); got != status {
		tc.t.Errorf("volume %s is %s, want %s", id, got, status)
	}
}

// left are all volumes, snapshots, backups and attachments, one a line.
func (tc *testCloud) left() []string {
	tc.t.Helper()
	var all []string
	for _, v := range tc.cloud.Volumes() {
		all = append(all, fmt.Sprintf("volume %s %s %s", v.Name, v.ID, v.Status))
	}
	for _, a := range tc.cloud.Attachments() {
		all = append(all, fmt.Sprintf("attachment of %s to %s %s", a.VolumeID, a.ServerID, a.Status))
	}
	client := tc.start().client
	snapshots, _, err := client.SnapshotPage(tc.t.Context(), "", "", 0)
	if err != nil {
		tc.t.Fatal(err)
	}
	for _, s := range snapshots {
		all = append(all, fmt.Sprintf("snapshot %s %s %s", s.Name, s.ID, s.Status))
	}
	backups, _, err := client.BackupPage(tc.t.Context(), "", "", 0)
	if err != nil {
		tc.t.Fatal(err)
	}
	for _, b := range backups {
		all = append(all, fmt.Sprintf("backup %s %s %s", b.Name, b.ID, b.Status))
	}
	return all
}

func (tc *testCloud) named(name string) []simulator.VolumeState {
	var found []simulator.VolumeState
	for _, v := range tc.cloud.Volumes() {
		if v.Name == name {
			found = append(found, v)
		}
	}
	return found
}

// calls are all calls since the last reset but those for tokens and versions, one
// a line, the polls of one volume or of all of them counted apart.
func (tc *testCloud) calls() (rest, polls []string) {
	for _, call := range tc.cloud.Calls() {
		if call.Service == "identity" || call.Path == "/" || call.Path == "/v3/" || call.Path == "/v2.1/" {
			continue
		}
		line := call.Method + " " + call.Path + "?" + call.Query.Encode()
		if call.Method == http.MethodGet && (strings.HasSuffix(call.Pattern, "/volumes/{id}") || strings.HasSuffix(call.Pattern, "/volumes/detail")) {
			polls = append(polls, line)
			continue
		}
		rest = append(rest, line)
	}
	return rest, polls
}

// inBubble plays a test in its own time, until the last request has ended that outlives its
// caller.
func inBubble(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(3 * time.Minute)
		test(t)
	})
}

// code is the name of an error's code.
func code(err error) string { return status.Code(err).String() }
