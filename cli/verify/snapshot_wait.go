package verify

import (
	"context"
	"regexp"
	"slices"
	"strconv"
	"time"
)

// permanentErrorTimeout is how long the CSI driver may keep returning one of permanentErrorCodes before the snapshot
// check fails. The CSI sidecars retry several times within this time.
const permanentErrorTimeout = time.Minute

// waitReason says why a step of the snapshot check is not done yet. Its message is "" if nothing is known.
type waitReason struct {
	message string
	// refused is true if the driver has returned an error that a retry will not resolve.
	refused bool
}

// driverError matches a gRPC status in an error message of a CSI sidecar. Such a message is the only record of the
// driver's response in the Kubernetes API. csi-snapshotter puts the status in quotes, and csi-provisioner does not.
var driverError = regexp.MustCompile(`(?s)("?)rpc error: code = (\w+) desc = (.*)`)

// permanentErrorCodes are the gRPC codes after which the CSI specification requires the caller to correct something
// before it retries.
var permanentErrorCodes = []string{
	"InvalidArgument", "FailedPrecondition", "NotFound", "AlreadyExists", "OutOfRange", "ResourceExhausted",
	"Unimplemented", "PermissionDenied", "Unauthenticated",
}

// parseWaitReason extracts the driver's error from a sidecar's message. If there is none, it uses the whole message.
func parseWaitReason(message string) waitReason {
	found := driverError.FindStringSubmatch(message)
	if found == nil {
		return waitReason{message: message}
	}
	quote, code, description := found[1], found[2], found[3]
	if unquoted, err := strconv.Unquote(quote + description); err == nil && quote != "" {
		description = unquoted
	}
	return waitReason{message: description, refused: slices.Contains(permanentErrorCodes, code)}
}

// waitReason returns the error in a snapshot's status. csi-snapshotter leaves an error there until the snapshot is
// ready, even if a retry has succeeded. An error that is older than CreationTime must have been overcome, because the
// snapshot was taken afterwards. So such an error is not reported as permanent.
func (s *snapshotStatus) waitReason() waitReason {
	why := parseWaitReason(s.Error.Message)
	why.refused = why.refused && !s.Error.Time.Before(s.CreationTime)
	return why
}

// restoreWaitReason returns the provisioner's latest error for the PVC into which a run restores its snapshot.
func (r *run) restoreWaitReason(ctx context.Context, scope runScope) waitReason {
	return parseWaitReason(r.latestWarningsIn(ctx, scope.namespace, reasonIs("ProvisioningFailed"))[scope.restoredClaimName()])
}

func reasonIs(expected string) func(string) bool {
	return func(reason string) bool { return reason == expected }
}
