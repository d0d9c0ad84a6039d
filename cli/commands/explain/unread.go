package explain

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/fatih/color"

	"underlay/cli/explain"
	"underlay/cli/finding"
	"underlay/cli/report"
	"underlay/cli/snapshot"
	"underlay/internal/lists"
)

// incomplete follows the object's name in the first line, if no fault was found but a read has failed.
const incomplete = " could not be fully checked"

// unreadAPIs returns the APIs that could not be read. An API that has only denied a request is included only if that
// has left a hop unknown.
func unreadAPIs(ctx context.Context, reads *snapshot.Recorder, hops []explain.Hop) []snapshot.Unread {
	return reads.Unread(ctx, func(u snapshot.Unread) bool {
		reason := snapshot.Reason(u.Err)
		return slices.ContainsFunc(hops, func(h explain.Hop) bool { return h.State == explain.Unknown && strings.Contains(h.Evidence, reason) })
	})
}

// withUnread prefixes an error that ends the command with the APIs that could not be read.
func withUnread(ctx context.Context, reads *snapshot.Recorder, err error) error {
	if unread := unreadAPIs(ctx, reads, nil); len(unread) > 0 {
		return fmt.Errorf("%s\n%w", describeUnread(unread), err)
	}
	return err
}

func hopOf(f explain.Finding) explain.Hop {
	return explain.Hop{Hop: f.Hop, State: f.State, Evidence: f.Evidence}
}

func describeUnread(all []snapshot.Unread) string {
	return strings.Join(lists.Map(all, snapshot.Unread.String), "; ")
}

// firstUnknown returns the name and the evidence of the first unknown hop, or "". It is appended to the first line if a
// hop is unknown although every API has responded.
func firstUnknown(hops []explain.Hop) string {
	for _, h := range hops {
		if h.State == explain.Unknown {
			return " (" + finding.Label(h.Hop) + "): " + h.Evidence
		}
	}
	return ""
}

// ShowUnread prints the APIs that could not be read, if there are any.
func ShowUnread(out io.Writer, p *report.Page, all []snapshot.Unread) {
	if len(all) > 0 {
		p.Hang(out, "", "This report is incomplete: "+describeUnread(all), color.FgYellow, color.Bold)
	}
}
