package controller

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"underlay/pkg/volumes/block"
)

// Kind is a kind of object in Kubernetes that events are recorded on.
type Kind string

// The kinds.
const (
	KindClaim                Kind = "PersistentVolumeClaim"
	KindPersistentVolume     Kind = "PersistentVolume"
	KindSnapshot             Kind = "VolumeSnapshot"
	KindSnapshotContent      Kind = "VolumeSnapshotContent"
	KindGroupSnapshotContent Kind = "VolumeGroupSnapshotContent"
)

// Object names an object in Kubernetes. Namespace is "" for one of the whole cluster.
type Object struct {
	Kind            Kind
	Namespace, Name string
}

// Subject identifies the Kubernetes object that an event is about. CSI requests name objects of the cloud, so a Subject
// has only hints for finding the Kubernetes object, which may be missing or outdated.
type Subject struct {
	// VolumeID is the ID of the volume, if it may have a PersistentVolume. The event is then recorded on the bound PVC,
	// or on the PersistentVolume if it is not bound. PersistentVolume is the likely name of that PersistentVolume.
	VolumeID, PersistentVolume string
	// Objects are tried in this order if no PersistentVolume is found.
	Objects []Object
}

// String returns the first object, or the volume.
func (s Subject) String() string {
	switch {
	case len(s.Objects) > 0:
		return string(s.Objects[0].Kind) + " " + path.Join(s.Objects[0].Namespace, s.Objects[0].Name)
	case s.VolumeID != "":
		return "volume " + s.VolumeID
	default:
		return "no known object"
	}
}

// Metadata keys by which the sidecars name the objects of a request (--extra-create-metadata).
const (
	claimName            = sidecarPrefix + "pvc/name"
	claimNamespace       = sidecarPrefix + "pvc/namespace"
	persistentVolumeName = sidecarPrefix + "pv/name"
	snapshotName         = sidecarPrefix + "volumesnapshot/name"
	snapshotNamespace    = sidecarPrefix + "volumesnapshot/namespace"
	snapshotContentName  = sidecarPrefix + "volumesnapshotcontent/name"
)

// named returns the objects that have a name.
func named(objects ...Object) []Object {
	return slices.DeleteFunc(objects, func(o Object) bool { return o.Name == "" })
}

// claimSubject returns the subject for the PVC that is named in the metadata of a volume.
func claimSubject(metadata map[string]string) Subject {
	return Subject{Objects: named(Object{KindClaim, metadata[claimNamespace], metadata[claimName]})}
}

// volumeSubject returns the subject for an existing volume. external-provisioner gives a volume
// the name of its PersistentVolume.
func volumeSubject(v block.Volume) Subject {
	s := claimSubject(v.Metadata)
	s.VolumeID, s.PersistentVolume = v.ID, cmp.Or(v.Metadata[persistentVolumeName], v.Name)
	return s
}

// copySubject returns the subject for a snapshot or backup with this name and these metadata.
func copySubject(name string, metadata map[string]string) Subject {
	return Subject{Objects: named(
		Object{KindSnapshot, metadata[snapshotNamespace], metadata[snapshotName]},
		Object{Kind: KindSnapshotContent, Name: cmp.Or(metadata[snapshotContentName], contentName(name, "snapshot-", "snapcontent-"))},
	)}
}

// groupSubject returns the subject for a group snapshot. content may be "". The sidecars have no
// right to read the VolumeGroupSnapshot, and an event needs the UID of its object.
func groupSubject(name, content string) Subject {
	return Subject{Objects: named(Object{Kind: KindGroupSnapshotContent, Name: cmp.Or(content, contentName(name, "groupsnapshot-", "groupsnapcontent-"))})}
}

// contentName returns the name of the content object for the name of a snapshot in Cinder, or "".
// Both end in the same UID (external-snapshotter, pkg/utils/util.go).
func contentName(name, prefix, contentPrefix string) string {
	if uid, ok := strings.CutPrefix(name, prefix); ok {
		return contentPrefix + uid
	}
	return ""
}
