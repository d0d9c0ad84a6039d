// Package porttest gives tests ports that no other process takes.
package porttest

import (
	"testing"

	"underlay/sandbox/localport"
)

// Reserve returns a TCP port that is the test's until it ends, and at which nothing listens yet.
// Prefer to hand a listener to the server, where the server takes one.
func Reserve(t testing.TB) localport.Port {
	t.Helper()
	port, err := localport.Reserve(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return port
}
