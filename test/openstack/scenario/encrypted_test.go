package scenario_test

import (
	"net/http"
	"slices"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/internal/testing/skip"
)

// encrypted is the type of volumes that have a key each in Barbican.
const encrypted = "encrypted"

// withKeys uses a driver that has the rules for keys too, since Cinder reaches for them as whoever
// asks it. done goes back to the driver before, and checks that no key is left.
func (s *volumeSuite) withKeys() (done func()) {
	var types struct {
		Types []struct{ Name string } `json:"volume_types"`
	}
	s.on.must(s.T, http.MethodGet, blocks, "/types", nil, &types)
	if !slices.Contains(types.Types, struct{ Name string }{encrypted}) {
		skip.Missing(s, "openstack", "no volume type is named "+encrypted)
	}
	restricted, before := s.ControllerClient, s.keys()
	rules := slices.Concat(driverRules(s.T), rulesOf(s.T, "access-rules-csi-encryption.json"))
	s.ControllerClient = csi.NewControllerClient(startDriver(s.T, s.on, s.on.restricted(s.T, rules)))
	return func() {
		if after := s.keys(); after != before {
			s.Errorf("got %d secrets in Barbican, want %d as before", after, before)
		}
		s.ControllerClient = restricted
	}
}

// encrypted makes, attaches, copies and deletes such a volume.
func (s *volumeSuite) encrypted() {
	defer s.withKeys()()
	wanted := s.wanted("secret", 1, nil)
	wanted.Parameters = map[string]string{"type": encrypted}
	volume := ask(s, s.CreateVolume, wanted).GetVolume().GetVolumeId()
	s.wantEncrypted(volume)
	ask(s, s.ControllerPublishVolume, s.publish(volume, s.nodes[0]))
	s.unpublish(volume, s.nodes[0])
	taken := ask(s, s.CreateSnapshot, &csi.CreateSnapshotRequest{SourceVolumeId: volume, Name: s.mark + "secret"}).GetSnapshot().GetSnapshotId()
	restore := s.wanted("secret-again", 1, &csi.VolumeContentSource{Type: &csi.VolumeContentSource_Snapshot{
		Snapshot: &csi.VolumeContentSource_SnapshotSource{SnapshotId: taken},
	}})
	restore.Parameters = wanted.Parameters
	restored := ask(s, s.CreateVolume, restore).GetVolume().GetVolumeId()
	ask(s, s.DeleteVolume, &csi.DeleteVolumeRequest{VolumeId: restored})
	ask(s, s.DeleteSnapshot, &csi.DeleteSnapshotRequest{SnapshotId: taken})
	ask(s, s.DeleteVolume, &csi.DeleteVolumeRequest{VolumeId: volume})
}

// requireEncryption: a class with that parameter gets an encrypted volume or none.
func (s *volumeSuite) requireEncryption() {
	defer s.withKeys()()
	request := func(name, volumeType string, source *csi.VolumeContentSource) *csi.CreateVolumeRequest {
		wanted := s.wanted(name, 1, source)
		wanted.Parameters = map[string]string{"type": volumeType, "requireEncryption": "true"}
		return wanted
	}
	before := s.left(s.T)
	for what, wanted := range map[string]*csi.CreateVolumeRequest{
		"a plain type": request("plain-type", otherType, nil),
		"a plain snapshot": request("plain-source", encrypted, &csi.VolumeContentSource{Type: &csi.VolumeContentSource_Snapshot{
			Snapshot: &csi.VolumeContentSource_SnapshotSource{SnapshotId: s.snapshot},
		}}),
	} {
		_, err := try(s, s.CreateVolume, wanted)
		if status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), "requireEncryption") {
			s.Errorf("%s: got %v, want a refusal that names the parameter", what, err)
		}
		if after := s.left(s.T); len(after) != len(before) {
			s.Errorf("%s: got %v in Cinder, want %v as before", what, after, before)
		}
	}
	volume := ask(s, s.CreateVolume, request("required", encrypted, nil)).GetVolume().GetVolumeId()
	s.wantEncrypted(volume)
	ask(s, s.DeleteVolume, &csi.DeleteVolumeRequest{VolumeId: volume})
}

func (s *volumeSuite) wantEncrypted(volume string) {
	s.Helper()
	var shown struct{ Volume struct{ Encrypted bool } }
	if s.on.must(s.T, http.MethodGet, blocks, "/volumes/"+volume, nil, &shown); !shown.Volume.Encrypted {
		s.Errorf("got %+v, want it encrypted", shown)
	}
}

// keys counts the project's secrets.
func (s *volumeSuite) keys() int {
	s.Helper()
	var list struct{ Total int }
	if s.on.client.Endpoint("key-manager") != "" {
		s.on.must(s.T, http.MethodGet, "key-manager", "/v1/secrets", nil, &list)
	}
	return list.Total
}
