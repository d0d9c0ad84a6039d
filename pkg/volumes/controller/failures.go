package controller

import (
	"errors"
	"time"

	"google.golang.org/grpc/status"

	"underlay/pkg/volumes/verdict"
)

const (
	// alertDelay is how long the alert UnderlayVolumesNeedSomebody waits. It covers the patience for all states that
	// copy no data.
	alertDelay = 20 * time.Minute
	// copyMargin is added to the patience for a copy, whose speed differs widely between clouds.
	copyMargin = time.Hour
)

// retained is withRemedy for a deletion that waits until dependent objects are deleted, as under a retention policy.
func retained(err error, r verdict.Remedy) error {
	return &obstacle{status: status.Convert(err), remedy: r, retained: true}
}

// setFailed exports whether the last attempt of an operation failed.
func (s *Service) setFailed(op operation, failed bool) {
	s.failures.Set(op.key, op.rpc, op.subject.String(), failed)
}

// isFailure reports whether an obstacle that has lasted this long is a failure, rather than a normal wait.
func isFailure(err error, lasted time.Duration) bool {
	o, ok := errors.AsType[*obstacle](err)
	if !ok || o.retained {
		return false
	}
	return o.remedy.Patience <= alertDelay || lasted >= o.remedy.Patience+copyMargin
}
