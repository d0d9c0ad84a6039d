package controller_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/internal/lists"
	"underlay/pkg/volumes/controller"
	simulator "underlay/sandbox/openstack"
)

// modelClaim is a PVC in a history.
type modelClaim struct {
	name string
	// id is that of the volume; "" while the claim is not bound.
	id      string
	sizeGiB int64
	// contents is all that the volume has held, oldest first.
	contents []string
	// node is the server to which the volume is attached, or "".
	node string
	// readers counts the snapshots and clones that are being created from the claim.
	readers                                   int
	provisioning, expanding, moving, deleting bool
	// consented is true if the claim has the annotation that allows an inexact restore.
	consented bool
}

// pickTarget returns the object that a step selects, or nil. Every second step takes the oldest, so that one volume gets
// many backups.
func pickTarget[T any](step historyStep, from []*T) *T {
	if len(from) == 0 {
		return nil
	}
	return from[step.target%2*(step.target/2)%len(from)]
}

func (r *historyRun) boundClaims() []*modelClaim {
	return lists.Filter(r.claims, func(c *modelClaim) bool { return c.id != "" && !c.deleting })
}

// provision creates a claim. Its volume must hold one of the contents that allowed returns when the provisioning has
// ended. mayFail is true if its source has lost its data.
func (r *historyRun) provision(source string, request *csi.CreateVolumeRequest, mayFail bool, allowed func() []string) *modelClaim {
	c := &modelClaim{name: fmt.Sprintf("pvc-%03d", len(r.claims)), provisioning: true}
	r.claims = append(r.claims, c)
	request.Name = c.name
	maps.Copy(request.Parameters, map[string]string{
		"type": "fast", "sparseRestore": strconv.FormatBool(r.sparseRestore), "csi.storage.k8s.io/pvc/name": c.name, "csi.storage.k8s.io/pv/name": c.name,
	})
	r.request(fmt.Sprintf("create %s of %d GiB from %s", c.name, request.GetCapacityRange().GetRequiredBytes()/gib, source), func() {
		answer, err := sidecarCall(r, "create "+c.name, r.finalRetries, func(s *controller.Service, ctx context.Context, q *csi.CreateVolumeRequest) (*csi.CreateVolumeResponse, error) {
			answer, err := s.CreateVolume(ctx, q)
			return answer, r.answerRefusal(c, mayFail, err)
		}, request)
		c.provisioning = false
		want := allowed()
		if err != nil {
			if !mayFail {
				r.checkRefusal("create "+c.name, err)
			}
			return
		}
		c.id, c.sizeGiB = answer.GetVolume().GetVolumeId(), answer.GetVolume().GetCapacityBytes()/gib
		c.contents = []string{r.w.cloud.ReadVolume(c.id)}
		r.logf("  %s is bound to %s, and holds %q", c.name, c.id, c.contents[0])
		if !slices.Contains(want, c.contents[0]) {
			if !r.isInexactWithConsent(c) {
				r.violate("%s from %s holds %q, want one of %q", c.name, source, c.contents[0], want)
			}
			r.delete(c)
			return
		}
		if v := r.w.cloud.Volume(c.id); v.Status != "available" || int64(v.SizeGiB)*gib < request.GetCapacityRange().GetRequiredBytes() {
			r.violate("%s is bound to a volume that is %s with %d GiB", c.name, v.Status, v.SizeGiB)
		}
		r.writeTo(c)
	})
	return c
}

// answerRefusal lets the user consent to a refused restore, after which the sidecar calls again. Nobody consents to a backup
// that is known to be overwritten.
func (r *historyRun) answerRefusal(c *modelClaim, damaged bool, err error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	message := status.Convert(err).Message()
	if c.consented || !strings.Contains(message, allowInexact) || strings.Contains(message, "has lost its data") {
		return err
	}
	for _, reason := range []struct {
		words string
		holds bool
	}{
		{restoreRule, r.oldRules && r.release >= simulator.CinderZed && !r.yoga},
		{"last 2 MiB", r.ceph && r.encrypted},
		{"may have overwritten", r.ceph && (damaged || r.cinderFailures > 0)},
		{"does not show that it has finished", r.release == simulator.CinderTrain && r.wasReset},
	} {
		c.consented = c.consented || reason.holds && strings.Contains(message, reason.words)
	}
	if !c.consented {
		r.violate("%s needs consent without a reason: %s", c.name, message)
		return err
	}
	r.logf("  the user consents for %s: %s", c.name, message)
	return status.Error(codes.Aborted, "the claim has changed")
}

// Annotations implements controller.Claims.
func (r *historyRun) Annotations(_ context.Context, claim controller.Claim) (map[string]string, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := lists.Find(r.claims, func(c *modelClaim) bool { return c.name == claim.Name })
	return map[string]string{allowInexact: strconv.FormatBool(c.consented)}, nil
}

// isInexactWithConsent reports whether the user has accepted the data of a claim, and has the Warning. sparseRestore accepts
// a file that is too short.
func (r *historyRun) isInexactWithConsent(c *modelClaim) bool {
	shortFile := r.sparseRestore && strings.HasPrefix(c.contents[0], "truncated ")
	return (c.consented || shortFile) &&
		slices.ContainsFunc(r.processes, func(p *process) bool { return p.hasEvent("RestoredDataUncertain shop/" + c.name) })
}

func (r *historyRun) createEmpty(historyStep) {
	r.provision("nothing", createRequest("", 1), false, func() []string { return []string{""} })
}

// clone may copy any content that the source holds until CreateVolume has succeeded.
func (r *historyRun) clone(step historyStep) {
	source := pickTarget(step, r.boundClaims())
	if source == nil {
		return
	}
	source.readers++
	current := len(source.contents) - 1
	r.provision(source.name, fromVolume("", source.sizeGiB+int64(step.variant%2), source.id), false, func() []string {
		source.readers--
		return source.contents[current:]
	})
}

func (r *historyRun) write(step historyStep) {
	if c := pickTarget(step, r.boundClaims()); c != nil {
		r.writeTo(c)
		r.logf("write %q", c.contents[len(c.contents)-1])
	}
}

func (r *historyRun) writeTo(c *modelClaim) {
	if r.checkUnchanged(c) {
		blocks := []string{fmt.Sprintf("%s version %d", c.name, len(c.contents)), "a", "b", "c"}
		blocks[1+len(c.contents)%3] = "" // each write zeroes another block
		c.contents = append(c.contents, strings.Join(blocks, "|"))
		r.w.cloud.WriteVolume(c.id, c.contents[len(c.contents)-1])
	}
}

// checkUnchanged reports whether a volume holds what was last written to it.
func (r *historyRun) checkUnchanged(c *modelClaim) bool {
	got, want := r.w.cloud.ReadVolume(c.id), c.contents[len(c.contents)-1]
	if got != want {
		r.violate("%s holds %q instead of %q", c.name, got, want)
	}
	return got == want
}

func (r *historyRun) expand(step historyStep) {
	c := pickTarget(step, r.boundClaims())
	if c == nil || c.expanding {
		return
	}
	c.expanding = true
	size := c.sizeGiB + 1
	r.request(fmt.Sprintf("expand %s to %d GiB", c.name, size), func() {
		request := &csi.ControllerExpandVolumeRequest{VolumeId: c.id, CapacityRange: &csi.CapacityRange{RequiredBytes: size * gib}}
		_, err := sidecarCall(r, "expand "+c.name, 0, (*controller.Service).ControllerExpandVolume, request)
		c.expanding = false
		if c.sizeGiB = int64(r.w.cloud.Volume(c.id).SizeGiB); err != nil {
			r.checkRefusal("expand "+c.name, err)
		} else if c.sizeGiB != size {
			r.violate("%s has %d GiB after its expansion to %d", c.name, c.sizeGiB, size)
		}
	})
}

// attach moves a volume to a node. Sometimes it first asks for the attachment while another node has the volume, as
// Kubernetes does if two PersistentVolumes name it.
func (r *historyRun) attach(step historyStep) {
	c, node := pickTarget(step, r.boundClaims()), r.w.nodes[step.variant%2]
	if c == nil || c.moving || c.node == node {
		return
	}
	c.moving = true
	r.request(fmt.Sprintf("attach %s to node %d", c.name, step.variant%2), func() {
		defer func() { c.moving = false }()
		if c.node != "" && step.variant%3 == 0 {
			if _, err := sidecarCall(r, "attach "+c.name+" twice", 0, (*controller.Service).ControllerPublishVolume, publish(c.id, node)); err == nil {
				r.violate("%s was published on two nodes", c.name)
			}
		}
		r.unpublish(c)
		c.node = node
		if _, err := sidecarCall(r, "attach "+c.name, -1, (*controller.Service).ControllerPublishVolume, publish(c.id, node)); err != nil {
			return
		}
		if got := r.w.cloud.Volume(c.id).Attachments; len(got) != 1 || got[0].ServerID != node || got[0].Status != "attached" || !got[0].Nova {
			r.violate("%s was published, and has the attachments %+v", c.name, got)
		}
	})
}

func (r *historyRun) detach(step historyStep) {
	c := pickTarget(step, lists.Filter(r.boundClaims(), func(c *modelClaim) bool { return c.node != "" && !c.moving }))
	if c == nil {
		return
	}
	c.moving = true
	r.request("detach "+c.name, func() {
		r.unpublish(c)
		c.moving = false
	})
}

func (r *historyRun) unpublish(c *modelClaim) {
	if c.node == "" {
		return
	}
	_, err := sidecarCall(r, "detach "+c.name, -1, (*controller.Service).ControllerUnpublishVolume, unpublish(c.id, c.node))
	if got := r.w.cloud.Volume(c.id).Attachments; err == nil && len(got) > 0 {
		r.violate("%s was unpublished, and has the attachments %+v", c.name, got)
	}
	c.node = ""
}

// deleteClaim deletes a claim in any state. The provisioner finishes a creation first, and finalizers keep the claim
// while it is in use.
func (r *historyRun) deleteClaim(step historyStep) {
	claims := lists.Filter(r.claims, func(c *modelClaim) bool { return !c.deleting && (c.id != "" || c.provisioning) })
	slices.Reverse(claims)
	if c := pickTarget(step, claims); c != nil {
		r.delete(c)
	}
}

func (r *historyRun) delete(c *modelClaim) {
	if c.deleting {
		return
	}
	c.deleting = true
	r.request("delete "+c.name, func() {
		r.await(func() bool { return !c.provisioning && !c.expanding && !c.moving && c.readers == 0 })
		if c.id == "" || r.ended {
			return
		}
		r.checkUnchanged(c)
		r.unpublish(c)
		_, _ = sidecarCall(r, "delete "+c.name, -1, (*controller.Service).DeleteVolume, &csi.DeleteVolumeRequest{VolumeId: c.id})
	})
}
