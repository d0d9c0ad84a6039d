package explain

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/fatih/color"

	"underlay/internal/finding"
	"underlay/internal/lists"
	"underlay/internal/snapshot"
	"underlay/internal/tool/report"
	"underlay/pkg/explain"
)

// incomplete follows the name in the first line of a result that has no fault, and for which a read has failed.
const incomplete = " could not be fully checked"

// unreadAPIs returns the APIs that have failed. One that only denies a request counts if that leaves a hop unknown.
func unreadAPIs(ctx context.Context, reads *snapshot.Recorder, hops []explain.Hop) []snapshot.Unread {
	return reads.Unread(ctx, func(u snapshot.Unread) bool {
		reason := snapshot.Reason(u.Err)
		return slices.ContainsFunc(hops, func(h explain.Hop) bool { return h.State == explain.Unknown && strings.Contains(h.Evidence, reason) })
	})
}

// withUnread puts the APIs that have failed before an error that ends the command.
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

// firstUnknown continues the first line if a hop is unknown although every API has responded.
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
