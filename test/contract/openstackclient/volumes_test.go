package openstackclient_test

import (
	"context"
	"strings"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"underlay/internal/testing/cloudtest"
	"underlay/pkg/openstack/session"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/controller"
	simulator "underlay/sandbox/openstack"
)

// A volume's life as an operator sees it. Work takes no time here: whoever looks
// finds it done.
func TestClientVolumes(t *testing.T) {
	needClient(t)
	w := newCommandLine(t)
	w.cloud.SetVolumePace(simulator.VolumePace{})
	w.run(t, "volume", "create", "--size", "2", "--property", "a=b", "data")
	w.run(t, "server", "add", "volume", "node-1", "data")
	shown := w.fields(t, "volume", "show", "data")
	same(t, "status", any("in-use"), shown["status"])
	same(t, "properties", any(map[string]any{"a": "b"}), shown["properties"])
	attachments, _ := shown["attachments"].([]any)
	same(t, "attachments", 1, len(attachments))
	w.run(t, "volume", "snapshot", "create", "--force", "--volume", "data", "before")
	same(t, "snapshots", []any{"available"}, column(w.rows(t, "volume", "snapshot", "list"), "Status"))
	w.run(t, "volume", "create", "--snapshot", "before", "copy")
	if _, err := w.try(t, "lab", "volume", "delete", "data"); err == nil {
		t.Error("a volume in use is deleted")
	}
	w.run(t, "server", "remove", "volume", "node-1", "data")
	w.run(t, "volume", "snapshot", "delete", "before")
	w.run(t, "volume", "delete", "data")
	same(t, "volumes", []any{"copy"}, column(w.rows(t, "volume", "list"), "Name"))
}

// The driver's keys have a slash, with which not every command of the client works.
func TestWayOut_ClearsMetadata(t *testing.T) {
	needClient(t)
	w := newCommandLine(t)
	w.cloud.SetVolumePace(simulator.VolumePace{})
	w.cloud.AddVolumeType(simulator.VolumeTypeSpec{Name: "other"})
	connection, err := session.New(cloudtest.Config(t, w.cloud).Global, session.Options{Transport: w.cloud.Transport()})
	if err != nil {
		t.Fatal(err)
	}
	cinder := storage.New(connection, storage.Options{})
	driver, err := controller.New(map[string]controller.Cloud{"": cinder}, "", "blue", controller.LogOnly{}, controller.Options{})
	if err != nil {
		t.Fatal(err)
	}
	id := strings.TrimSpace(w.run(t, "volume", "create", "--size", "1", "-f", "value", "-c", "id", "data"))
	if err := cinder.SetMetadata(t.Context(), id, map[string]string{block.MetadataHandedOverTo: "pv-" + id, "cinder.csi.openstack.org/encryption": "required"}); err != nil {
		t.Fatal(err)
	}
	retype := func(ctx context.Context) error {
		_, err := driver.ControllerModifyVolume(ctx, &csi.ControllerModifyVolumeRequest{
			VolumeId: id, MutableParameters: map[string]string{"type": "other", "migrationPolicy": "on-demand"},
		})
		return err
	}
	for _, obstacle := range []string{"was handed over", "must stay encrypted"} {
		err := retype(t.Context())
		if err == nil || !strings.Contains(err.Error(), obstacle) {
			t.Fatalf("got %v, want %q", err, obstacle)
		}
		_, arguments, _ := strings.Cut(err.Error(), ": openstack ")
		w.shell(t, "openstack "+arguments)
	}
	if err := retype(t.Context()); err != nil {
		t.Errorf("after both ways out: %v", err)
	}
}
