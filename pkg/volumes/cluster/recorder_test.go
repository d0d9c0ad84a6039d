package cluster_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr/funcr"
	"k8s.io/klog/v2"

	"underlay/internal/rights"
	"underlay/internal/telemetry"
	"underlay/pkg/volumes/cluster"
	"underlay/pkg/volumes/controller"
)

// objects are the responses of the API server by path and query.
var objects = map[string]string{
	"/api/v1/namespaces/shop/persistentvolumeclaims/data": `{"metadata": {"uid": "claim-uid"}}`,
	"/api/v1/persistentvolumes/pvc-bound": `{"metadata": {"name": "pvc-bound"}, "status": {"phase": "Bound"},
		"spec": {"csi": {"volumeHandle": "bound"}, "claimRef": {"namespace": "shop", "name": "renamed", "uid": "renamed-uid"}}}`,
	"/api/v1/persistentvolumes/pvc-released": `{"metadata": {"name": "pvc-released", "uid": "pv-uid"}, "status": {"phase": "Released"},
		"spec": {"csi": {"volumeHandle": "released"}, "claimRef": {"namespace": "shop", "name": "data", "uid": "old-uid"}}}`,
	"/api/v1/persistentvolumes?limit=250": `{"metadata": {"continue": "next"}, "items": [{"spec": {"nfs": {}}}]}`,
	"/api/v1/persistentvolumes?continue=next&limit=250": `{"items": [{"status": {"phase": "Bound"},
		"spec": {"cinder": {"volumeID": "imported"}, "claimRef": {"namespace": "old", "name": "db", "uid": "db-uid"}}}]}`,
	"/apis/snapshot.storage.k8s.io/v1/namespaces/shop/volumesnapshots/nightly":     `{"metadata": {"uid": "snapshot-uid"}}`,
	"/apis/snapshot.storage.k8s.io/v1/volumesnapshotcontents/content":              `{"metadata": {"uid": "content-uid"}}`,
	"/apis/groupsnapshot.storage.k8s.io/v1beta2/volumegroupsnapshotcontents/group": `{"metadata": {"uid": "group-uid"}}`,
}

// allowed reports whether the rights of the driver, which the manifests and the chart grant, cover
// a request.
func allowed(r *http.Request) bool {
	parts := strings.Split(r.URL.Path, "/")[1:]
	group, rest := "", parts[2:]
	if parts[0] == "apis" {
		group, rest = parts[1], parts[3:]
	}
	if rest[0] == "namespaces" {
		rest = rest[2:]
	}
	verb := "get"
	if r.Method == http.MethodPost {
		verb = "create"
	} else if len(rest) == 1 {
		verb = "list"
	}
	return slices.ContainsFunc(rights.Driver(), func(right rights.Right) bool {
		return right.Namespace == "" && slices.Contains(right.Rule.APIGroups, group) &&
			slices.Contains(right.Rule.Resources, rest[0]) && slices.Contains(right.Rule.Verbs, verb)
	})
}

// newRecorder returns a function that records an event, and a channel with a line for each event
// that has reached the API server or the log.
func newRecorder(t *testing.T) (record func(subject controller.Subject, topic string), lines chan string) {
	t.Helper()
	lines = make(chan string, 200)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text, found := objects[r.URL.RequestURI()]
		switch {
		case !allowed(r):
			t.Errorf("the driver has no right to %s %s", r.Method, r.URL)
			w.WriteHeader(http.StatusForbidden)
		case r.Method == http.MethodPost:
			var event struct {
				Message        string
				InvolvedObject cluster.Object
			}
			if err := json.NewDecoder(r.Body).Decode(&event); err != nil {
				t.Error(err)
			}
			on := event.InvolvedObject
			lines <- fmt.Sprintf("%s on %s %s/%s %s", event.Message, on.Kind, on.Namespace, on.Name, on.UID)
		case found:
			_, _ = io.WriteString(w, text)
		default:
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	t.Cleanup(server.Close)
	ctx := klog.NewContext(t.Context(), funcr.New(func(_, line string) { lines <- line }, funcr.Options{}))
	recorder := cluster.NewRecorder(cluster.New(cluster.Options{URL: server.URL}))
	return func(subject controller.Subject, topic string) {
		recorder.Event(ctx, subject, telemetry.Event{Reason: "VolumeHeld", Type: "Warning"}, topic, topic)
	}, lines
}

func next(t *testing.T, lines chan string) string {
	t.Helper()
	select {
	case line := <-lines:
		return line
	case <-time.After(time.Minute):
		t.Fatal("got neither an event nor a log line")
		return ""
	}
}

var claim = []controller.Object{{Kind: controller.KindClaim, Namespace: "shop", Name: "data"}}

func TestRecorder_FindsObject(t *testing.T) {
	snapshot := func(name string) controller.Subject {
		return controller.Subject{Objects: []controller.Object{
			{Kind: controller.KindSnapshot, Namespace: "shop", Name: name}, {Kind: controller.KindSnapshotContent, Name: "content"},
		}}
	}
	record, lines := newRecorder(t)
	for name, tc := range map[string]struct {
		subject controller.Subject
		want    string
	}{
		"new volume":       {controller.Subject{Objects: claim}, "on PersistentVolumeClaim shop/data claim-uid"},
		"bound again":      {controller.Subject{VolumeID: "bound", PersistentVolume: "pvc-bound", Objects: claim}, "on PersistentVolumeClaim shop/renamed renamed-uid"},
		"claim deleted":    {controller.Subject{VolumeID: "released", PersistentVolume: "pvc-released", Objects: claim}, "on PersistentVolume /pvc-released pv-uid"},
		"imported":         {controller.Subject{VolumeID: "imported", PersistentVolume: "pvc-bound"}, "on PersistentVolumeClaim old/db db-uid"},
		"only the claim":   {controller.Subject{VolumeID: "unknown", Objects: claim}, "on PersistentVolumeClaim shop/data claim-uid"},
		"snapshot":         {snapshot("nightly"), "on VolumeSnapshot shop/nightly snapshot-uid"},
		"snapshot deleted": {snapshot("deleted"), "on VolumeSnapshotContent /content content-uid"},
		"group of an older API": {
			controller.Subject{Objects: []controller.Object{{Kind: controller.KindGroupSnapshotContent, Name: "group"}}}, "on VolumeGroupSnapshotContent /group group-uid",
		},
		"not in Kubernetes": {controller.Subject{VolumeID: "unknown"}, "Dropped an event"},
		"no metadata":       {controller.Subject{}, "--extra-create-metadata"},
	} {
		record(tc.subject, name)
		if got := next(t, lines); !strings.Contains(got, tc.want) {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestRecorder_EachTopicOnceInABurst(t *testing.T) {
	record, lines := newRecorder(t)
	const topics = 50
	for i := range 2 * topics {
		record(controller.Subject{Objects: claim}, fmt.Sprint("topic ", i/2))
	}
	seen := map[string]bool{}
	for range topics {
		line := next(t, lines)
		if seen[line] || !strings.HasPrefix(line, "topic ") {
			t.Fatalf("got %q, want each topic once", line)
		}
		seen[line] = true
	}
}
