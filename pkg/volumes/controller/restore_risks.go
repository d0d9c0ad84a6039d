package controller

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/internal/advice"
	"underlay/internal/cloud"
	"underlay/internal/telemetry"
	"underlay/internal/text"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// Cinder reports no error for some restores whose result is wrong. The driver refuses such a restore unless an annotation
// of the PVC accepts the risk, because the backup may be the user's only copy of the data.

// consent is the name of a PVC annotation with which the user accepts one kind of risk, by setting it to "true".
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
	// acceptedBy is the annotation that accepts the risk. It is "" if the StorageClass has already accepted it.
	acceptedBy consent
}

// event returns the Warning for a volume that has the risk. A risk that the StorageClass accepts applies to all its restores,
// so it does not show that this one is wrong.
func (r restoreRisk) event() telemetry.Event {
	e := eventRestoreUncertain
	switch r.acceptedBy {
	case allowInexact:
	case allowUnencrypted:
		e.Harm = telemetry.NoLoss
	default:
		e.Harm = telemetry.PossibleLoss
	}
	return e
}

const allowRestore = "add the access rule `" + restoreRule + "` to the driver's application credential, or ask your OpenStack administrator to allow backup:restore"

// dataRisks returns the reasons why the data in a restored volume may differ from those that were backed up. The volume
// need not exist yet.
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
	settings, _, readErr := c.readClaim(ctx)
	if readErr != nil && !isAnyOf(readErr, cloud.ErrNotFound, cloud.ErrDenied) {
		return readError(ctx, "read the annotations of the PVC", readErr)
	}
	risks = slices.DeleteFunc(risks, func(r restoreRisk) bool { return slices.Contains(settings.consents, r.acceptedBy) })
	if len(risks) == 0 {
		return nil
	}
	// The message lists every risk that setting this annotation would accept.
	first := risks[0]
	var problems []string
	for _, r := range risks {
		if r.acceptedBy == first.acceptedBy {
			problems = append(problems, r.problem)
		}
	}
	return withRemedy(status.Errorf(codes.FailedPrecondition, "the restore of backup %s is refused: %s", c.facts.backup.id, strings.Join(problems, "; ")),
		c.riskRemedy(first, readErr))
}

// riskRemedy says how to avoid a risk, and how to accept it with an annotation that the driver can read. readErr is the
// error from readClaim.
func (c *creation) riskRemedy(risk restoreRisk, readErr error) verdict.Remedy {
	r, claim := verdict.Remedy{Text: cmp.Or(risk.remedy, "restore another backup")}, c.claim()
	if claim.Name == "" {
		r.Text += "; or, to accept this, run csi-provisioner with --extra-create-metadata, and annotate the PVC with " + string(risk.acceptedBy) + "=true"
		return r
	}
	accept := advice.NewRepair("accept the risk by annotating PVC "+claim.Name+" with "+string(risk.acceptedBy)+"=true",
		text.Commandf("kubectl annotate pvc -n %s %s %s=true --overwrite", claim.Namespace, claim.Name, risk.acceptedBy),
		"the PVC is restored despite this risk", "docs/how-to/back-up-volumes.md#when-a-restore-is-refused").Requires("# or, to accept this")
	if errors.Is(readErr, cloud.ErrDenied) {
		accept = accept.Requires("# allow the driver to get PVCs from the API server")
	}
	return r.WithRepair(accept)
}

// warnOfRisks records an event for each risk of a volume that is about to be returned.
func (c *creation) warnOfRisks(ctx context.Context, v block.Volume, risks []restoreRisk) {
	for _, r := range risks {
		c.s.recordEvent(ctx, claimSubject(c.request.metadata), r.event(), r.problem,
			"Check volume "+v.ID+", which was restored from backup "+c.facts.backup.id+": "+r.problem)
	}
}
