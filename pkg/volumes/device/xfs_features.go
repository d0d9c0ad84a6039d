package device

import (
	"context"
	"slices"
	"strings"
)

// newXFSFeatures are features that recent versions of mkfs.xfs enable by default, with their
// option. The node's kernel may be older than the mkfs.xfs in this image: nrext64 needs Linux 5.19,
// the others 6.10. bigtime and inobtcount stay, so the filesystem needs 5.10: without bigtime, its
// timestamps end in 2038.
var newXFSFeatures = []struct{ option, feature string }{{"-i", "nrext64"}, {"-i", "exchange"}, {"-n", "parent"}}

// disableNewFeatures returns the options that disable newXFSFeatures. mkfs.xfs refuses features
// that it does not know and options that are given twice, also in a configuration file, so these
// are left out.
func (t Tools) disableNewFeatures(ctx context.Context, options []string) []string {
	if slices.ContainsFunc(options, func(o string) bool { return strings.HasPrefix(o, "-c") }) {
		return nil
	}
	usage, _ := t.run.CommandContext(ctx, "mkfs.xfs").CombinedOutput() // it prints its usage and fails, without a device
	var off []string
	for _, r := range newXFSFeatures {
		if strings.Contains(string(usage), r.feature+"=") && !strings.Contains(strings.Join(options, " "), r.feature) {
			off = append(off, r.option, r.feature+"=0")
		}
	}
	return off
}
