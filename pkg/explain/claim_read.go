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

	"underlay/internal/nodeidentity"
	"underlay/pkg/instances"
	"underlay/pkg/volumes/block"
)

// claimFacts holds the data used to check the path of a PersistentVolumeClaim.
type claimFacts struct {
	now             time.Time
	namespace, name string
	// driver is the CSI controller.
	driver, nodePlugin program
	// claim is nil if reading it is forbidden and only its PersistentVolume refers to it.
	claim *v1.PersistentVolumeClaim
	// persistent is the PersistentVolume, nil while there is none.
	persistent result[*v1.PersistentVolume]
	classes    result[[]storage.StorageClass]
	nodes      result[[]v1.Node]
	// pods are those that use the claim.
	pods        result[[]v1.Pod]
	claimEvents result[[]v1.Event]
	podEvents   result[[]v1.Event]
	// attachment is the VolumeAttachment that should hold, nil without one.
	attachment result[*storage.VolumeAttachment]

	volume result[*block.Volume]
	// server is the server of the node that needs the volume, or nil if either does not exist.
	server result[*instances.Server]
	// holderGone: the volume is attached to another server, which does not exist.
	holderGone bool
}

// Claim follows the path of a PersistentVolumeClaim: from its class to the mount in the pod.
func (r *Reader) Claim(ctx context.Context, namespace, name string) (*Chain, error) {
	s := r.snapshot(false)
	claims := s.claims(ctx, namespace, name)
	f := &claimFacts{namespace: namespace, name: name}
	f.claim = first(claims.value, func(c *v1.PersistentVolumeClaim) bool { return c.Name == name })
	if claims.err != nil {
		f.persistent.value = first(s.persistentVolumes(ctx, "").value, func(pv *v1.PersistentVolume) bool {
			ref := pv.Spec.ClaimRef
			return ref != nil && ref.Namespace == namespace && ref.Name == name
		})
	}
	if f.claim == nil && f.persistent.value == nil {
		return nil, cmp.Or(claims.err, fmt.Errorf("find PersistentVolumeClaim %s/%s: %w", namespace, name, ErrNoObject))
	}
	s.readClaim(ctx, f)
	return f.chain(), nil
}

// Volume follows the path of a PersistentVolume: that of its claim or, without one, as far as it goes.
func (r *Reader) Volume(ctx context.Context, name string) (*Chain, error) {
	s := r.snapshot(false)
	volumes := s.persistentVolumes(ctx, name)
	pv := first(volumes.value, func(pv *v1.PersistentVolume) bool { return pv.Name == name })
	if pv == nil {
		return nil, cmp.Or(volumes.err, fmt.Errorf("find PersistentVolume %s: %w", name, ErrNoObject))
	}
	if ref := pv.Spec.ClaimRef; ref != nil && pv.Status.Phase != v1.VolumeReleased && pv.Status.Phase != v1.VolumeFailed {
		if chain, err := r.Claim(ctx, ref.Namespace, ref.Name); !errors.Is(err, ErrNoObject) {
			return chain, err
		}
	}
	return s.unclaimedChain(ctx, pv), nil
}

func (s *snapshot) unclaimedChain(ctx context.Context, pv *v1.PersistentVolume) *Chain {
	f := &claimFacts{persistent: result[*v1.PersistentVolume]{value: pv}}
	s.readClaim(ctx, f)
	return newChain(KindVolume, pv.Name, f.claimHop(), f.topologyHop(), f.volumeHop(), f.attachmentHop(), f.requestHop())
}

// readClaim completes facts that have the claim, or its PersistentVolume.
func (s *snapshot) readClaim(ctx context.Context, f *claimFacts) {
	f.now, f.driver, f.nodePlugin = s.now, s.driverController(), s.driverNode()
	together(
		func() { f.classes = s.classes(ctx) },
		func() { f.nodes = s.nodes(ctx) },
		func() { s.readUsers(ctx, f) },
		func() {
			if c := f.claim; c != nil && c.Spec.VolumeName != "" {
				all := s.persistentVolumes(ctx, c.Spec.VolumeName)
				f.persistent = result[*v1.PersistentVolume]{first(all.value, func(pv *v1.PersistentVolume) bool { return pv.Name == c.Spec.VolumeName }), all.err}
			}
			together(func() { f.attachment = s.attachment(ctx, f.persistent.value) }, func() { f.volume = s.volume(ctx, VolumeID(f.persistent.value)) })
		},
	)
	if node := nodeNamed(f.nodes.value, f.node()); node != nil {
		for _, id := range serverIDs(node) {
			if f.server = s.server(ctx, id, false); f.server.value != nil || f.server.err != nil {
				break
			}
		}
		if v := f.volume.value; v != nil && len(v.Attachments) == 1 && v.Attachments[0].ServerID != "" && !slices.Contains(serverIDs(node), v.Attachments[0].ServerID) {
			holder := s.server(ctx, v.Attachments[0].ServerID, false)
			f.holderGone = holder.value == nil && holder.err == nil
		}
	}
}

// readUsers reads the pods that use the claim, and the warnings about both.
func (s *snapshot) readUsers(ctx context.Context, f *claimFacts) {
	if f.name == "" {
		return
	}
	together(
		func() { f.pods = where(s.pods(ctx, f.namespace, nil), func(p *v1.Pod) bool { return uses(p, f.name) }) },
		func() { f.claimEvents = s.warnings(ctx, f.namespace, KindClaim, f.name) },
		func() { f.podEvents = s.warnings(ctx, f.namespace, "Pod", "") },
	)
	f.podEvents = where(f.podEvents, func(e *v1.Event) bool {
		return first(f.pods.value, func(p *v1.Pod) bool { return p.Name == e.InvolvedObject.Name }) != nil
	})
}

// attachment reads the newest VolumeAttachment of a PersistentVolume: an older one is on its way out.
func (s *snapshot) attachment(ctx context.Context, pv *v1.PersistentVolume) (newest result[*storage.VolumeAttachment]) {
	if pv == nil {
		return newest
	}
	all := where(s.attachments(ctx), func(a *storage.VolumeAttachment) bool {
		return a.Spec.Source.PersistentVolumeName != nil && *a.Spec.Source.PersistentVolumeName == pv.Name
	})
	for i := range all.value {
		if a := &all.value[i]; newest.value == nil || a.CreationTimestamp.After(newest.value.CreationTimestamp.Time) {
			newest.value = a
		}
	}
	newest.err = all.err
	return newest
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

func nodeNamed(nodes []v1.Node, name string) *v1.Node {
	return first(nodes, func(n *v1.Node) bool { return n.Name == name })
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

// uses reports whether a pod that has not ended uses the claim.
func uses(p *v1.Pod, claim string) bool {
	return p.Status.Phase != v1.PodSucceeded && p.Status.Phase != v1.PodFailed && slices.ContainsFunc(p.Spec.Volumes, func(v v1.Volume) bool {
		return v.PersistentVolumeClaim != nil && v.PersistentVolumeClaim.ClaimName == claim || v.Ephemeral != nil && p.Name+"-"+v.Name == claim
	})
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
