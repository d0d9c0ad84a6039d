package report

import (
	"errors"
	"fmt"
)

// ExitError ends the program with Code. Err is printed first if it is not nil; nil means that the
// command has already printed its result.
type ExitError struct {
	Code int
	Err  error
}

// Error returns the message, or the exit code if there is none.
func (e *ExitError) Error() string {
	if e.Err == nil {
		return fmt.Sprintf("exit code %d", e.Code)
	}
	return e.Err.Error()
}

// Unwrap returns the cause.
func (e *ExitError) Unwrap() error { return e.Err }

// ExitCode returns the exit code for the result of a command: 0 for nil, that of an ExitError, else 1.
func ExitCode(err error) int {
	var exit *ExitError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &exit):
		return exit.Code
	default:
		return 1
	}
}
