// Package releases lists the released versions and their commits, for the tests of upgrades and of stored data.
package releases

import "slices"

// Release is a released commit. Every later version must read what it stored.
type Release struct{ Version, Commit string }

// The releases. The first two have no version in their source.
var (
	V010    = Release{"0.1.0", "27f3a706c8c8551901e902d9b2ec67e0f82477d8"}
	V020Pre = Release{"0.2.0-pre", "0ab5aaf6fcd189ee4ea79a536b37705d757d9a8a"}
	V020    = Release{"0.2.0", "006ab963ee0e1df361a7c97863a76db7396da8a7"}
	V030    = Release{"0.3.0", "ebc20bb06dfbc5df7bd1066336a21d976f86325b"}
	V040    = Release{"0.4.0", "6c221a4fdd49146d2b59710a936c1b97a850a594"}
	V050    = Release{"0.5.0", "28dc150499e10cee48029fc85a8bedb5ca91af73"}
	V060    = Release{"0.6.0", "f48c01d374cb44958e5563fc50cf56786462588e"}
	V070    = Release{"0.7.0", "472560cf8c918fe5fea44b86d42af40df23fc088"}
	V080    = Release{"0.8.0", "21caa80706fce44c681d1c2bbe61402e25649620"}
	V090    = Release{"0.9.0", "bf43ff02450c13c26f9179a8a006458ec16ca790"}
)

// All returns the releases, oldest first.
func All() []Release { return []Release{V010, V020Pre, V020, V030, V040, V050, V060, V070, V080, V090} }

// Latest returns the newest release.
func Latest() Release { return All()[len(All())-1] }

// Since returns first and all later releases.
func Since(first Release) []Release { return All()[slices.Index(All(), first):] }

// AtLeast reports whether r is other or a later release.
func (r Release) AtLeast(other Release) bool { return slices.Contains(Since(other), r) }

// ShortCommit returns the abbreviated commit.
func (r Release) ShortCommit() string { return r.Commit[:7] }
