package controller

import (
	"errors"
	"time"

	"google.golang.org/grpc/status"

	"underlay/pkg/volumes/verdict"
)

const (
	// alertDelay is how long the alert UnderlayVolumesNeedSomebody waits before it fires. No grace period of a state
	// that copies no data is longer.
	alertDelay = 20 * time.Minute
	// copyMargin is added to the grace period of an operation that copies data before it counts as failed, because the
	// speed differs widely between clouds.
	copyMargin = time.Hour
)

// withDependentsRemedy is like withRemedy, for a deletion that has to wait until dependent objects are deleted. That is
// normal under a retention policy, so the metric does not count it as a failure.
func withDependentsRemedy(err error, r verdict.Remedy) error {
	return &blockedError{status: status.Convert(err), remedy: r, awaitsDependents: true}
}

// setFailed records in the metrics whether the last attempt of an operation failed.
func (s *Service) setFailed(op operation, failed bool) {
	s.failures.Set(op.key, op.rpc, op.subject.String(), failed)
}

// isFailure reports whether an operation that err has blocked for this long counts as failed in the metrics, rather
// than as waiting normally.
func isFailure(err error, lasted time.Duration) bool {
	blocked, ok := errors.AsType[*blockedError](err)
	if !ok || blocked.awaitsDependents {
		return false
	}
	return blocked.remedy.GracePeriod <= alertDelay || lasted >= blocked.remedy.GracePeriod+copyMargin
}
