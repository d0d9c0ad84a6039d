package verify

import (
	"context"
	"regexp"
	"slices"
	"strconv"
	"time"
)

// refusalPatience is how long the driver may refuse a step. The sidecars try again several times meanwhile.
const refusalPatience = time.Minute

// delay is why a step of the snapshot check is not done yet. The message is "" if nothing is known.
type delay struct {
	message string
	// refused is true if the driver's error does not pass by waiting.
	refused bool
}

// driverError matches a gRPC status in a sidecar's message, which is all that the API has of the driver's response.
// csi-snapshotter quotes it, and csi-provisioner does not.
var driverError = regexp.MustCompile(`(?s)("?)rpc error: code = (\w+) desc = (.*)`)

// refusalCodes are those after which the CSI specification has the caller correct something before it tries again.
var refusalCodes = []string{
	"InvalidArgument", "FailedPrecondition", "NotFound", "AlreadyExists", "OutOfRange", "ResourceExhausted",
	"Unimplemented", "PermissionDenied", "Unauthenticated",
}

// delayOf returns the driver's own message, if a sidecar's message has one.
func delayOf(message string) delay {
	found := driverError.FindStringSubmatch(message)
	if found == nil {
		return delay{message: message}
	}
	quote, code, description := found[1], found[2], found[3]
	if unquoted, err := strconv.Unquote(quote + description); err == nil && quote != "" {
		description = unquoted
	}
	return delay{message: description, refused: slices.Contains(refusalCodes, code)}
}

// delay returns the error of a snapshot. The sidecar keeps one until the snapshot is ready, so an error from before the
// snapshot was taken is no longer a refusal.
func (s *snapshotStatus) delay() delay {
	why := delayOf(s.Error.Message)
	why.refused = why.refused && !s.Error.Time.Before(s.CreationTime)
	return why
}

// restoreDelay returns the provisioner's latest error for a run's restored claim.
func (r *run) restoreDelay(ctx context.Context, scope runScope) delay {
	return delayOf(r.latestWarningsIn(ctx, scope.namespace, reasonIs("ProvisioningFailed"))[scope.restoredClaim()])
}

func reasonIs(expected string) func(string) bool {
	return func(reason string) bool { return reason == expected }
}
