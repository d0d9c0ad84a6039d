//go:build linux

package guests_test

import (
	"fmt"
	"strings"
	"testing"
)

// TestPackages runs each test of the packages that use the kernel as a subtest, such as
// TestPackages/6.12/node/TestReadOnly. None may be skipped.
func TestPackages(t *testing.T) {
	image := newImage(t)
	packages := []string{"node", "device"}
	for _, name := range packages {
		image.compile(t, "underlay/pkg/volumes/"+name, "test", "-c", "-vet=off")
	}
	for _, kernel := range kernels {
		t.Run(kernel, func(t *testing.T) {
			t.Parallel()
			g := image.boot(t, kernel)
			for _, name := range packages {
				t.Run(name, func(t *testing.T) { g.runTests(t, "/"+name+".test") })
			}
		})
	}
}

func (g *guest) runTests(t *testing.T, program string) {
	names := strings.Fields(g.sh(t, program+" -test.list ^Test"))
	if len(names) == 0 {
		t.Fatal("there are no tests")
	}
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			out := g.sh(t, fmt.Sprintf("CI=true %s -test.v -test.run '^%s$'", program, name))
			if !strings.Contains(out, "--- PASS: "+name) || strings.Contains(out, "--- SKIP") {
				t.Errorf("the test did not run whole:\n%s", out)
			}
		})
	}
}
