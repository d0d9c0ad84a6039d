// Package version is the one source of Underlay's version.
package version

import (
	"strings"

	base "k8s.io/component-base/version"
)

// Release is the version of this tree. The Makefile reads this line. After a change, these update the charts, the
// manifests and the guides:
//
//	go test ./test/docs -run TestVersion_Followed -update
//	make generate
const Release = "v0.10.0"

// Get returns the version of this program: the one that the linker was given, as by make, or else Release.
func Get() string {
	if linked := base.Get().GitVersion; !strings.HasPrefix(linked, "v0.0.0-master") {
		return linked
	}
	return Release
}
