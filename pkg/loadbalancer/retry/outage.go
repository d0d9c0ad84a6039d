package retry

import (
	"errors"

	"underlay/internal/cloud"
)

// IsOutage reports whether a call has failed because the cloud did not answer, or answered that it is down.
func IsOutage(err error) bool {
	return errors.Is(err, cloud.ErrUnavailable) || errors.Is(err, cloud.ErrAmbiguous)
}
