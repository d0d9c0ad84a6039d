package cloud

import "errors"

// Refusals returns the responses in err with which the cloud rejected a request as invalid, or did not find an object.
func Refusals(err error) (all []*Error) {
	walk(err, func(e *Error) {
		if errors.Is(e.Class, ErrInvalid) || errors.Is(e.Class, ErrNotFound) {
			all = append(all, e)
		}
	})
	return all
}
