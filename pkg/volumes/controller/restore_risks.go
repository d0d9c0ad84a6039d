package controller

import (
	"context"
	"errors"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/internal/cloud"
	"underlay/internal/text"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// Cinder reports no error for some restores whose result is wrong. The driver refuses such a restore unless an annotation
// of the PVC accepts the risk, because the backup may be the user's only copy of the data.

// consent is an annotation of a PVC that accepts a kind of risk if it is "true".
type consent string

const (
	allowInexact     consent = annotationPrefix + "allow-inexact-restore"
	allowUnencrypted consent = annotationPrefix + "allow-unencrypted-restore"
)

// restoreRisk is a reason why a restored volume may not be what its PVC requests.
type restoreRisk struct {
	problem string
	// remedy says how to get the data without the risk, or is "".
	remedy string
	// acceptedBy is "" if the StorageClass accepts the risk.
	acceptedBy consent
}

const allowRestore = "add the access rule `" + restoreRule + "` to the driver's application credential, or ask your OpenStack administrator to allow backup:restore"

// dataRisks returns why a volume, which may not exist yet, may have other data than were backed up.
func (c *creation) dataRisks(v block.Volume) []restoreRisk {
	risks := slices.Clone(c.facts.risks)
	if problem := c.oneStepRisk(v); problem != "" {
		risks = append(risks, restoreRisk{problem, allowRestore, allowInexact})
	}
	if c.mayBeShort(v) && !c.canAddExtension(v) {
		risks = append(risks, c.shortFileRisk(v))
	}
	return risks
}

// checkBeforeRestore returns an error if the restore into a volume, which may not exist yet, has a risk that the PVC does
// not accept.
func (c *creation) checkBeforeRestore(ctx context.Context, v block.Volume) error {
	risks := c.dataRisks(v)
	if c.requestsEncryption() {
		encrypted, err := c.p.isEncrypted(ctx, c.facts.backup)
		if err != nil {
			return err
		}
		if !encrypted {
			risks = append(risks, c.plainBackupRisk())
		}
	}
	return c.checkAccepted(ctx, risks)
}

// checkAccepted returns FailedPrecondition for the first risk that the PVC does not accept.
func (c *creation) checkAccepted(ctx context.Context, risks []restoreRisk) error {
	risks = slices.DeleteFunc(slices.Clone(risks), func(r restoreRisk) bool { return r.acceptedBy == "" })
	if len(risks) == 0 {
		return nil
	}
	settings, _, unread := c.readClaim(ctx)
	if unread != nil && !isAnyOf(unread, cloud.ErrNotFound, cloud.ErrDenied) {
		return readError(ctx, "read the annotations of the PVC", unread)
	}
	risks = slices.DeleteFunc(risks, func(r restoreRisk) bool { return slices.Contains(settings.consents, r.acceptedBy) })
	if len(risks) == 0 {
		return nil
	}
	// The message has all that the annotation would accept.
	first := risks[0]
	var problems []string
	for _, r := range risks {
		if r.acceptedBy == first.acceptedBy {
			problems = append(problems, r.problem)
		}
	}
	remedy := "to accept this, " + c.howToConsent(first.acceptedBy, unread)
	if first.remedy != "" {
		remedy = first.remedy + "; or, " + remedy
	}
	return withRemedy(status.Errorf(codes.FailedPrecondition, "the restore of backup %s is refused: %s", c.facts.backup.id, strings.Join(problems, "; ")),
		verdict.Remedy{Text: remedy})
}

// howToConsent returns the steps that set an annotation where the driver reads it. unread is the error of readClaim.
func (c *creation) howToConsent(annotation consent, unread error) string {
	claim := c.claim()
	if claim.Name == "" {
		return "run csi-provisioner with --extra-create-metadata, and annotate the PVC with " + string(annotation) + "=true"
	}
	step := "run `" + string(text.Commandf("kubectl annotate pvc -n %s %s %s=true --overwrite", claim.Namespace, claim.Name, annotation)) + "`"
	if errors.Is(unread, cloud.ErrDenied) {
		return "allow the driver to get PVCs from the API server, and " + step
	}
	return step
}

// warnOfRisks records an event for each risk of a volume that is about to be returned.
func (c *creation) warnOfRisks(ctx context.Context, v block.Volume, risks []restoreRisk) {
	for _, r := range risks {
		c.s.recordEvent(ctx, claimSubject(c.request.metadata), eventRestoreUncertain, r.problem,
			"Check volume "+v.ID+", which was restored from backup "+c.facts.backup.id+": "+r.problem)
	}
}
