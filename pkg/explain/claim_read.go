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

	"underlay/internal/nodeidentity"
	"underlay/internal/snapshot"
	"underlay/pkg/instances"
	"underlay/pkg/volumes/block"
)

// claimFacts holds the data used to check the path of a PersistentVolumeClaim.
type claimFacts struct {
	now             time.Time
	namespace, name string
	// driver is the CSI controller.
	driver, nodePlugin program
	// driverHops say whether the driver runs, with the cloud.conf that it has now. Another driver's claim has none.
	driverHops []Hop
	// claim is nil if reading it is forbidden and only its PersistentVolume refers to it.
	claim *v1.PersistentVolumeClaim
	// persistent is the PersistentVolume, nil while there is none.
	persistent result[*v1.PersistentVolume]
	classes    result[[]storage.StorageClass]
	nodes      result[[]v1.Node]
	// nodesIn counts the nodes of a topology, once for all claims.
	nodesIn *snapshot.Memo[string, int]
	// pods are those that use the claim.
	pods        result[[]v1.Pod]
	claimEvents result[[]v1.Event]
	podEvents   result[[]v1.Event]
	// attachment is the VolumeAttachment that should hold, nil without one.
	attachment result[*storage.VolumeAttachment]
	// attachments are all of the volume's.
	attachments []storage.VolumeAttachment

	volume result[*block.Volume]
	// target is the node that needs the volume, or nil.
	target *v1.Node
	// server is the server of the node that needs the volume, or nil if either does not exist.
	server result[*instances.Server]
	// holderGone: the volume is attached to another server, which does not exist.
	holderGone bool
}

// Claim follows the path of a PersistentVolumeClaim: from its class to the mount in the pod.
func (r *Reader) Claim(ctx context.Context, namespace, name string) (*Chain, error) {
	return r.tracePath().claimChain(ctx, namespace, name)
}

func (s *tracer) claimChain(ctx context.Context, namespace, name string) (*Chain, error) {
	claim := s.read.Claim(ctx, namespace, name)
	f := &claimFacts{namespace: namespace, name: name, claim: claim.Value}
	if claim.Err != nil {
		f.persistent.Value = first(s.read.PersistentVolumes(ctx).Value, func(pv *v1.PersistentVolume) bool {
			ref := pv.Spec.ClaimRef
			return ref != nil && ref.Namespace == namespace && ref.Name == name
		})
	}
	if f.claim == nil && f.persistent.Value == nil {
		return nil, cmp.Or(claim.Err, fmt.Errorf("find PersistentVolumeClaim %s/%s: %w", namespace, name, ErrNoObject))
	}
	s.readClaim(ctx, f)
	return f.chain(), nil
}

// Volume follows the path of a PersistentVolume: that of its claim or, without one, as far as it goes.
func (r *Reader) Volume(ctx context.Context, name string) (*Chain, error) {
	s := r.tracePath()
	found := s.read.PersistentVolume(ctx, name)
	pv := found.Value
	if pv == nil {
		return nil, cmp.Or(found.Err, fmt.Errorf("find PersistentVolume %s: %w", name, ErrNoObject))
	}
	if ref := pv.Spec.ClaimRef; ref != nil && pv.Status.Phase != v1.VolumeReleased && pv.Status.Phase != v1.VolumeFailed {
		if chain, err := r.Claim(ctx, ref.Namespace, ref.Name); !errors.Is(err, ErrNoObject) {
			return chain, err
		}
	}
	events := s.read.Warnings(ctx, KindVolume, pv)
	return s.unclaimedChain(ctx, pv).warn(recentWarnings(events.Value, s.now), events.Err), nil
}

func (s *tracer) unclaimedChain(ctx context.Context, pv *v1.PersistentVolume) *Chain {
	f := &claimFacts{persistent: result[*v1.PersistentVolume]{Value: pv}}
	s.readClaim(ctx, f)
	return newChain(KindVolume, pv.Name, f.claimHop(), f.topologyHop(), f.volumeHop(), f.attachmentHop(), f.requestHop())
}

// readClaim completes facts that have the claim, or its PersistentVolume.
func (s *tracer) readClaim(ctx context.Context, f *claimFacts) {
	f.now, f.driver, f.nodePlugin = s.now, s.driverController(), s.driverNode()
	f.nodesIn = &s.nodesIn
	snapshot.Together(
		func() { f.classes = s.read.Classes(ctx) },
		func() { f.nodes = s.read.Nodes(ctx) },
		func() { s.readUsers(ctx, f) },
		func() { s.driverConfigHops(ctx) }, // it does not wait for the volume
		func() {
			if c := f.claim; c != nil && c.Spec.VolumeName != "" {
				f.persistent = s.read.PersistentVolume(ctx, c.Spec.VolumeName)
			}
			snapshot.Together(func() { s.readAttachments(ctx, f) }, func() { f.volume = s.read.Volume(ctx, VolumeID(f.persistent.Value)) })
		},
	)
	if !f.foreign() {
		f.driverHops = append([]Hop{s.driverHop(ctx, f.node())}, s.driverConfigHops(ctx)...)
	}
	f.target = s.read.Node(ctx, f.node()).Value
	if node := f.target; node != nil {
		for _, id := range serverIDs(node) {
			if f.server = s.read.Server(ctx, id, false); f.server.Value != nil || f.server.Err != nil {
				break
			}
		}
		v := f.volume.Value
		hasOneServer := v != nil && len(v.Attachments) == 1 && v.Attachments[0].ServerID != ""
		if hasOneServer && !slices.Contains(serverIDs(node), v.Attachments[0].ServerID) {
			holder := s.read.Server(ctx, v.Attachments[0].ServerID, false)
			f.holderGone = holder.Value == nil && holder.Err == nil
		}
	}
}

// readUsers reads the pods that use the claim, and the warnings about both.
func (s *tracer) readUsers(ctx context.Context, f *claimFacts) {
	if f.name == "" {
		return
	}
	claim := &metav1.ObjectMeta{Namespace: f.namespace, Name: f.name}
	if f.claim != nil {
		claim = &f.claim.ObjectMeta
	}
	snapshot.Together(
		func() { f.pods = s.read.PodsUsing(ctx, f.namespace, f.name) },
		func() { f.claimEvents = s.read.Warnings(ctx, KindClaim, claim) },
	)
	for _, pod := range Pointers(f.pods.Value) {
		found := s.read.Warnings(ctx, "Pod", pod)
		f.podEvents.Value = append(f.podEvents.Value, found.Value...)
		f.podEvents.Err = cmp.Or(f.podEvents.Err, found.Err)
	}
	snapshot.LatestFirst(f.podEvents.Value)
}

// readAttachments reads the VolumeAttachments of the PersistentVolume. The newest should hold: an older one is on its way out.
func (s *tracer) readAttachments(ctx context.Context, f *claimFacts) {
	if !f.bound() {
		return
	}
	all := s.read.Attachments(ctx, f.persistent.Value.Name)
	f.attachments, f.attachment.Err = all.Value, all.Err
	for _, a := range Pointers(all.Value) {
		if newest := f.attachment.Value; newest == nil || a.CreationTimestamp.After(newest.CreationTimestamp.Time) {
			f.attachment.Value = a
		}
	}
}

// serverIDs are the servers that the node may be, that of the provider ID first.
func serverIDs(node *v1.Node) []string {
	id := nodeidentity.Of(node)
	all := append(nonEmpty([]string{id.FromProviderID}), id.FromSystemUUID...)
	if len(all) > 1 && id.FromProviderID != "" && slices.Contains(id.FromSystemUUID, id.FromProviderID) {
		return []string{id.FromProviderID}
	}
	return all
}

// wantedNode returns the node that needs the volume: that of the VolumeAttachment, else that of the pod.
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
