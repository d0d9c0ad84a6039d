package explain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	storage "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/snapshot"
	"underlay/internal/lists"
	"underlay/internal/nodeidentity"
	"underlay/pkg/instances"
	"underlay/pkg/volumes/block"
)

// claimFacts holds the data used to check the path of a PersistentVolumeClaim.
type claimFacts struct {
	now             time.Time
	namespace, name string
	// driver is the CSI controller, nodePlugin is the CSI node plugin, and controller is the controller manager.
	driver, nodePlugin, controller program
	// driverHops report whether the CSI driver is running and has loaded the current cloud.conf. They are empty for a
	// claim of another driver.
	driverHops []Hop
	// claim is nil if it could not be read. The checks then start from its PersistentVolume.
	claim *v1.PersistentVolumeClaim
	// pv is the PersistentVolume. Its value is nil if there is none yet.
	pv      result[*v1.PersistentVolume]
	classes result[[]storage.StorageClass]
	nodes   result[[]v1.Node]
	// nodeCounts caches the number of nodes in each topology. All claims share it.
	nodeCounts *snapshot.Memo[string, int]
	// pods are the pods that use the claim.
	pods        result[[]v1.Pod]
	claimEvents result[[]v1.Event]
	podEvents   result[[]v1.Event]
	// attachment is the volume's newest VolumeAttachment. Its value is nil if there is none.
	attachment result[*storage.VolumeAttachment]
	// attachments are all VolumeAttachments of the volume.
	attachments []storage.VolumeAttachment

	volume result[*block.Volume]
	// targetNode is the node that needs the volume, or nil.
	targetNode *v1.Node
	// server is the server of the node that needs the volume, or nil if either does not exist.
	server result[*instances.Server]
	// attachedToDeletedServer is true if the volume is attached to a different server than the target's, and that server does not
	// exist.
	attachedToDeletedServer bool
}

// Claim checks the path of a PersistentVolumeClaim, from its StorageClass to the mount in the pod.
func (r *Reader) Claim(ctx context.Context, namespace, name string) (*Chain, error) {
	return r.checkerForOne().claimChain(ctx, namespace, name)
}

func (s *checker) claimChain(ctx context.Context, namespace, name string) (*Chain, error) {
	claim := s.snapshot.Claim(ctx, namespace, name)
	f := &claimFacts{namespace: namespace, name: name, claim: claim.Value}
	if claim.Err != nil {
		f.pv.Value = first(s.snapshot.PersistentVolumes(ctx).Value, func(pv *v1.PersistentVolume) bool {
			ref := pv.Spec.ClaimRef
			return ref != nil && ref.Namespace == namespace && ref.Name == name
		})
	}
	if f.claim == nil && f.pv.Value == nil {
		return nil, cmp.Or(claim.Err, fmt.Errorf("find PersistentVolumeClaim %s/%s: %w", namespace, name, ErrNoObject))
	}
	s.readClaim(ctx, f)
	return f.chain(), nil
}

// Volume checks the path of a PersistentVolume's claim. If there is no claim, it checks only the volume and its
// attachment.
func (r *Reader) Volume(ctx context.Context, name string) (*Chain, error) {
	s := r.checkerForOne()
	found := s.snapshot.PersistentVolume(ctx, name)
	pv := found.Value
	if pv == nil {
		return nil, cmp.Or(found.Err, fmt.Errorf("find PersistentVolume %s: %w", name, ErrNoObject))
	}
	if ref := pv.Spec.ClaimRef; ref != nil && pv.Status.Phase != v1.VolumeReleased && pv.Status.Phase != v1.VolumeFailed {
		if chain, err := r.Claim(ctx, ref.Namespace, ref.Name); !errors.Is(err, ErrNoObject) {
			return chain, err
		}
	}
	events := s.snapshot.Warnings(ctx, KindVolume, pv)
	return s.unclaimedChain(ctx, pv).addWarnings(recentWarnings(events.Value, s.now), events.Err), nil
}

func (s *checker) unclaimedChain(ctx context.Context, pv *v1.PersistentVolume) *Chain {
	f := &claimFacts{pv: result[*v1.PersistentVolume]{Value: pv}}
	s.readClaim(ctx, f)
	return newChain(KindVolume, pv.Name, f.claimHop(), f.topologyHop(), f.volumeHop(), f.attachmentHop(), f.volumeAttachmentHop())
}

// readClaim reads the remaining data into f, which must already have the claim or its PersistentVolume.
func (s *checker) readClaim(ctx context.Context, f *claimFacts) {
	f.now, f.driver, f.nodePlugin, f.controller = s.now, s.driverController(), s.driverNodePlugin(), s.controller()
	f.nodeCounts = &s.nodeCounts
	snapshot.Together(
		func() { f.classes = s.snapshot.Classes(ctx) },
		func() { f.nodes = s.snapshot.Nodes(ctx) },
		func() { s.readPodsAndEvents(ctx, f) },
		func() { s.driverConfigHops(ctx) }, // start this read early; the result is cached
		func() {
			if c := f.claim; c != nil && c.Spec.VolumeName != "" {
				f.pv = s.snapshot.PersistentVolume(ctx, c.Spec.VolumeName)
			}
			snapshot.Together(func() { s.readAttachments(ctx, f) }, func() { f.volume = s.snapshot.Volume(ctx, VolumeID(f.pv.Value)) })
		},
	)
	if !f.usesOtherDriver() {
		f.driverHops = append([]Hop{s.driverHop(ctx, f.targetNodeName())}, s.driverConfigHops(ctx)...)
	}
	f.targetNode = s.snapshot.Node(ctx, f.targetNodeName()).Value
	if node := f.targetNode; node != nil {
		for _, id := range serverIDs(node) {
			if f.server = s.snapshot.Server(ctx, id, false); f.server.Value != nil || f.server.Err != nil {
				break
			}
		}
		v := f.volume.Value
		hasOneServer := v != nil && len(v.Attachments) == 1 && v.Attachments[0].ServerID != ""
		if hasOneServer && !slices.Contains(serverIDs(node), v.Attachments[0].ServerID) {
			holder := s.snapshot.Server(ctx, v.Attachments[0].ServerID, false)
			f.attachedToDeletedServer = holder.Value == nil && holder.Err == nil
		}
	}
}

// readPodsAndEvents reads the pods that use the claim, and the Warning events of the claim and of these pods.
func (s *checker) readPodsAndEvents(ctx context.Context, f *claimFacts) {
	if f.name == "" {
		return
	}
	claim := &metav1.ObjectMeta{Namespace: f.namespace, Name: f.name}
	if f.claim != nil {
		claim = &f.claim.ObjectMeta
	}
	snapshot.Together(
		func() { f.pods = s.snapshot.PodsUsing(ctx, f.namespace, f.name) },
		func() { f.claimEvents = s.snapshot.Warnings(ctx, KindClaim, claim) },
	)
	for _, pod := range lists.Pointers(f.pods.Value) {
		found := s.snapshot.Warnings(ctx, "Pod", pod)
		f.podEvents.Value = append(f.podEvents.Value, found.Value...)
		f.podEvents.Err = cmp.Or(f.podEvents.Err, found.Err)
	}
	snapshot.LatestFirst(f.podEvents.Value)
}

// readAttachments reads the VolumeAttachments of the PersistentVolume. It treats the newest as the current one, because
// an older one is being removed.
func (s *checker) readAttachments(ctx context.Context, f *claimFacts) {
	if !f.bound() {
		return
	}
	all := s.snapshot.Attachments(ctx, f.pv.Value.Name)
	f.attachments, f.attachment.Err = all.Value, all.Err
	for _, a := range lists.Pointers(all.Value) {
		if newest := f.attachment.Value; newest == nil || a.CreationTimestamp.After(newest.CreationTimestamp.Time) {
			f.attachment.Value = a
		}
	}
}

// serverIDs returns the possible IDs of the node's server, from its provider ID and its system UUID, in that order.
func serverIDs(node *v1.Node) []string {
	id := nodeidentity.Of(node)
	all := append(nonEmpty([]string{id.FromProviderID}), id.FromSystemUUID...)
	if len(all) > 1 && id.FromProviderID != "" && slices.Contains(id.FromSystemUUID, id.FromProviderID) {
		return []string{id.FromProviderID}
	}
	return all
}

// wantedNode returns the node that needs the volume. That is the node of the VolumeAttachment, or else the node of a
// pod.
func wantedNode(a *storage.VolumeAttachment, pods []v1.Pod) string {
	node := ""
	for i := range pods {
		if pods[i].DeletionTimestamp == nil {
			node = cmp.Or(node, pods[i].Spec.NodeName)
		}
	}
	if a != nil && a.DeletionTimestamp == nil {
		return a.Spec.NodeName
	}
	return node
}

// VolumeID returns the ID of the Cinder volume of a PersistentVolume, or "" for another kind.
func VolumeID(pv *v1.PersistentVolume) string {
	switch {
	case pv == nil:
	case pv.Spec.CSI != nil && pv.Spec.CSI.Driver == block.DriverName:
		return pv.Spec.CSI.VolumeHandle
	case pv.Spec.Cinder != nil:
		return pv.Spec.Cinder.VolumeID
	}
	return ""
}
