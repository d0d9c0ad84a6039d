package controller_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"underlay/pkg/volumes/controller"
)

func TestParameters_UnknownInStorageClass(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 0)
		p := w.start()
		for name, want := range map[string]string{
			"availabiltz":                            `did you mean "availability"?`,
			"availability-zone":                      `did you mean "availability"?`,
			"topology.cinder.csi.openstack.org/zone": `did you mean "availability"?`,
			"mkfsOptions":                            `did you mean "mkfs-options"?`,
			"fsFormatOptions":                        `did you mean "mkfs-options"?`,
			"fs_type":                                `did you mean "csi.storage.k8s.io/fstype"?`,
			"storage.k8s.io/fstype":                  `did you mean "csi.storage.k8s.io/fstype"?`,
			"append-volume-metadata":                 `did you mean "appendVolumeMetadata"?`,
			"tagSpecification_1":                     `did you mean "appendVolumeMetadata"?`,
			"Metadata/team":                          `did you mean "metadata/team"?`,
			"allowVolumeExpansion":                   "a top-level field of the class",
			"volumeMode":                             "did you mean",
			"volumeFsType":                           "did you mean",
			"multiattach":                            "property of the volume type",
			"migrationPolicy":                        "belongs in a VolumeAttributesClass",
			"size":                                   "the valid parameters are type, requireEncryption, availability,",
			"line\nbreak":                            "the valid parameters are",
		} {
			p.events = nil
			r := createRequest("pvc-"+name, 1)
			r.Parameters[name] = "x"
			must(w, p.CreateVolume, r)
			p.wantEvent("UnknownParameter", "shop/claim", "StorageClass", fmt.Sprintf("%q", name), want)
		}
	})
}

func TestParameters_RefusedInStorageClass(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w, p := newEncryptingCloud(t)
		for name, value := range map[string]string{
			"tpye": "luks", "type ": "plain", "volume_type": "plain", "volumeTyp": "plain", "skuName": "Premium_LRS", "cinder.csi.openstack.org/type": "plain",
			"os-volume-type-name": "plain", "encryption": "true", "requireEncrpytion": "true", "require_encryption": "yes", "kmsKeyId": "key-1",
			"disk-encryption-kms-key": "key-1", "diskEncryptionSetID": "key-1", "luks-encrypted": "true", "tier": "encrypted", "mode": "LUKS",
		} {
			r := createRequest("pvc-1", 1)
			r.Parameters[name] = value
			refused(w, p.CreateVolume, r, codes.InvalidArgument, fmt.Sprintf("%q", name), "create the class again")
			p.wantEvent("UnknownParameter", "Refused", name)
			if err := controller.CheckStorageClass(r.Parameters).Err; err == nil || !strings.HasPrefix(err.Error(), "unknown parameter") {
				t.Errorf("CheckStorageClass with %s: got %v", name, err)
			}
		}
		if got := w.cloud.Count("POST /volumes"); got > 0 {
			t.Errorf("created %d volumes", got)
		}
		for i, harmless := range []map[string]string{
			{"type": "luks", "volumeType": "luks"}, {"encryption": "false"}, {"encrypted": "false"}, {"volumeType": ""},
			{"type": "luks", "requireEncryption": "true", "kmsKeyId": "key-1"}, {"tags": "encrypted=false"},
		} {
			r := createRequest(fmt.Sprint("pvc-", i), 1)
			maps.Copy(r.Parameters, harmless)
			must(w, p.CreateVolume, r)
		}
	})
}

func TestParameters_RefusedInSnapshotClass(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		before := w.left()
		for name, value := range map[string]string{"tpye": "backup", "snapshot-type": "Backup", "kind": "bakup", "backup": "true", "incrementalBackup": "true"} {
			parameters := map[string]string{name: value}
			refused(w, p.CreateSnapshot, &csi.CreateSnapshotRequest{Name: "nightly", SourceVolumeId: volume, Parameters: parameters}, codes.InvalidArgument, name)
			if controller.CheckSnapshotClass(parameters).Err == nil {
				w.t.Errorf("CheckSnapshotClass accepts %v", parameters)
			}
		}
		group := groupOf("nightly", volume)
		group.Parameters["type"] = "backup"
		refused(w, p.CreateVolumeGroupSnapshot, group, codes.InvalidArgument, `"type"`)
		w.wantLeft(before)
		for i, harmless := range []map[string]string{{"backup": "false"}, {"backupType": "snapshot"}, {"tags": "backup=velero"}, {"type": "backup", "backupZone": "nova"}} {
			p.snapshot(fmt.Sprint("snapshot-", i), volume, harmless)
		}
	})
}

func TestParameters_AcceptedWithoutEvent(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 0)
		p := w.start()
		p.claims["shop/claim"] = map[string]string{"volume.kubernetes.io/selected-node": "node-1"}
		r := createRequest("pvc-1", 1)
		maps.Copy(r.Parameters, map[string]string{
			"Availability": "nova", "fsType": "xfs", "fstype": "xfs", "csi.storage.k8s.io/of-tomorrow": "x", "metadata/team": "red",
			"csiProvisionerSecretName": "s", "csiNodeStageSecretNamespace": "n", "Type": "none such", "type": "",
		})
		v := must(w, p.CreateVolume, r).GetVolume().GetVolumeId()
		if got := w.cloud.Volume(v).Metadata["team"]; got != "red" {
			t.Errorf("got the team %q, want red", got)
		}
		p.snapshot("snapshot-1", v, map[string]string{"force-create": "true", "backup-max-duration-seconds-per-gb": "20"})
		// external-resizer adds these with --extra-modify-metadata.
		must(w, p.ControllerModifyVolume, &csi.ControllerModifyVolumeRequest{VolumeId: v, MutableParameters: map[string]string{
			"metadata/team": "blue", "csi.storage.k8s.io/pvc/name": "claim", "csi.storage.k8s.io/pv/name": "pvc-1",
		}})
		if len(p.events) > 0 {
			t.Errorf("got the events %q", p.events)
		}
	})
}

func TestParameters_UnknownInOtherObjects(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 0)
		p := w.start()
		p.claims["shop/claim"] = map[string]string{"cinder.csi.openstack.org/antiaffinity": "other"}
		v := p.create("pvc-1", 1).GetVolumeId()
		p.wantEvent("UnknownParameter", "shop/claim", `did you mean "cinder.csi.openstack.org/anti-affinity"?`)

		p.snapshot("snapshot-1", v, map[string]string{
			"snapshot-type": "snapshot", "csi.storage.k8s.io/volumesnapshot/name": "nightly", "csi.storage.k8s.io/volumesnapshot/namespace": "shop",
		})
		p.wantEvent("UnknownParameter", "shop/nightly", "VolumeSnapshotClass", `did you mean "type"?`)
		p.snapshot("snapshot-2", v, map[string]string{"forceCreate": "true"})
		p.wantEvent("UnknownParameter", "snapcontent-2", `did you mean "force-create"?`)

		refused(w, p.CreateVolumeGroupSnapshot, &csi.CreateVolumeGroupSnapshotRequest{
			Name: "groupsnapshot-3", SourceVolumeIds: []string{v}, Parameters: map[string]string{"group-type": "consistent"},
		}, codes.InvalidArgument, "groupType")
		p.wantEvent("UnknownParameter", "groupsnapcontent-3", `did you mean "groupType"?`)

		attributes := map[string]string{"migration_policy": "on-demand"}
		refused(w, p.ControllerModifyVolume, &csi.ControllerModifyVolumeRequest{VolumeId: v, MutableParameters: attributes},
			codes.InvalidArgument, `did you mean "migrationPolicy"?`)
		p.wantEvent("UnknownParameter", "shop/claim", "VolumeAttributesClass", `did you mean "migrationPolicy"?`)
		r := createRequest("pvc-2", 1)
		r.MutableParameters = attributes
		refused(w, p.CreateVolume, r, codes.InvalidArgument, `did you mean "migrationPolicy"?`)
	})
}

// The parameters of a request go to a table or back into the response. Any other reader could
// give an undeclared name an effect.
func TestParameters_ReadOnlyThroughTables(t *testing.T) {
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	selects := func(n ast.Node, suffix string) bool {
		s, ok := n.(*ast.SelectorExpr)
		return ok && strings.HasSuffix(s.Sel.Name, suffix)
	}
	positions, reads := token.NewFileSet(), 0
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(positions, name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok && selects(call.Fun, "read") {
				reads++
				return false
			}
			if literal, ok := n.(*ast.CompositeLit); ok && selects(literal.Type, "Response_Confirmed") {
				return false
			}
			if selects(n, "Parameters") {
				t.Errorf("%s reads parameters without a table", positions.Position(n.Pos()))
			}
			return true
		})
	}
	if reads == 0 {
		t.Error("found no table that is read")
	}
}

func TestNew_RequiredArguments(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		clouds := map[string]controller.Cloud{"a": newCloud(t, 0).start().client}
		if _, err := controller.New(clouds, "b", cluster, controller.LogOnly{}, controller.Options{}); err == nil {
			t.Error("accepted a default cloud that does not exist")
		}
		if _, err := controller.New(clouds, "a", cluster, nil, controller.Options{}); err == nil {
			t.Error("accepted no event recorder")
		}
	})
}
