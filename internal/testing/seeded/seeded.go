// Package seeded gives the property tests that import it a fixed seed, so that a run can be
// repeated. RAPID_SEED or -rapid.seed choose another one, and 0 a new one for each test.
package seeded

import (
	"flag"
	"os"

	_ "pgregory.net/rapid" // declares the flag
)

func init() {
	if os.Getenv("RAPID_SEED") != "" {
		return
	}
	if err := flag.Set("rapid.seed", "1"); err != nil {
		panic(err) //nolint:forbidigo // init has no other way to fail
	}
}
