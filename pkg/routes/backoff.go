package routes

import (
	"errors"
	"time"

	"underlay/internal/backoff"
	"underlay/internal/cloud"
)

// These delays bound the backoff before a rejected write is sent again. The route controller of k8s.io/cloud-provider
// retries every ten seconds. During the backoff, it gets the last error again and no request is sent.
const (
	initialDelay = 30 * time.Second
	maxDelay     = 5 * time.Minute
)

// backOffIfPermanent starts the backoff of key if the error is permanent.
func backOffIfPermanent[K comparable](b *backoff.Keyed[K], key K, err error) {
	if isPermanent(err) {
		b.Fail(key, err, initialDelay, maxDelay)
	}
}

// isPermanent reports whether the request that returned err would fail again until someone fixes the cause.
func isPermanent(err error) bool {
	if cloud.Unauthenticated(err) {
		return false // a new token may work
	}
	for _, class := range []error{cloud.ErrInvalid, cloud.ErrQuota, cloud.ErrDenied, cloud.ErrUnsupported} {
		if errors.Is(err, class) {
			return true
		}
	}
	return false
}
