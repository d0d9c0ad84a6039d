package cleanup

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/pkg/volumes/block"
)

func TestFamilies_StayAsOne(t *testing.T) {
	type world struct {
		projectData
		dataSelection
	}
	of := func(cluster string) map[string]string { return map[string]string{block.MetadataCluster: cluster} }
	attached := []block.Attachment{{ServerID: "server"}}
	inKubeconfig := func(id string) kubeCluster {
		return kubeCluster{Protected: true, Volumes: map[string]*v1.PersistentVolume{id: {}}}
	}
	for want, change := range map[string]func(*world){
		"":                                    func(w *world) { w.Volumes[1].Attachments, w.Owners.Own = attached, sets.New("server") },
		"attached to server":                  func(w *world) { w.Volumes[0].Attachments = attached },
		"status is reserved":                  func(w *world) { w.Volumes[0].Status = block.StatusReserved },
		"group snapshot":                      func(w *world) { w.Snapshots[0].GroupSnapshotID = "group" },
		"does not belong":                     func(w *world) { w.Snapshots[0].Metadata = nil },
		"does not belong to the cluster, and": func(w *world) { w.Volumes[0].Metadata = nil },
		"for PersistentVolume":                func(w *world) { w.KubeCluster = inKubeconfig("a") },
		"kubeconfig uses volumes": func(w *world) {
			w.Volumes, w.KubeCluster = w.Volumes[1:], inKubeconfig("b")
		},
		"may belong to another cluster": func(w *world) { w.Volumes[1].Attachments = attached },
		"may use it: etcd":              func(w *world) { w.KubeCluster = kubeCluster{Protected: true, VolumesErr: errors.New("etcd")} },
		"may use volumes with that name: etcd": func(w *world) {
			w.Volumes, w.KubeCluster = nil, kubeCluster{Protected: true, VolumesErr: errors.New("etcd")}
		},
	} {
		w := world{projectData{
			Volumes:   []block.Volume{{ID: "a", Metadata: of("prod")}, {ID: "b", Metadata: of("prod")}},
			Snapshots: []block.Snapshot{{ID: "hourly", VolumeID: "a", Metadata: of("prod")}},
			Backups:   []block.Backup{{ID: "old", VolumeID: "a", Metadata: of("prod")}, {ID: "new", VolumeID: "a", Metadata: of("prod")}},
		}, dataSelection{Names: []string{"prod"}, Servers: map[string]string{"server": "node"}}}
		change(&w)
		got := "no family has both backups"
		for _, family := range w.Families(w.projectData) {
			if fmt.Sprint(family.Backups) == "[backup new backup old]" {
				got = family.Decision.reason
			}
		}
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestDecision_KeepsByDefault(t *testing.T) {
	for _, d := range []decision{new(volumeFamily).Decision, allOf(), allOf(mayDelete, decision{}), allOf(keep(""), mayDelete)} {
		if d.deletable || d.Reason() == "" {
			t.Errorf("got %+v, want it kept with a reason", d)
		}
	}
}
