package migrate

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"k8s.io/client-go/kubernetes"

	"underlay/cli/migration"
	"underlay/cli/report"
	"underlay/internal/poll"
	"underlay/internal/step"
)

// takeover watches new Pods take over from the old ones.
type takeover struct {
	o       *Options
	client  kubernetes.Interface
	running *migration.Running
	before  *migration.Baseline
	holder  string // lease holder before the move
	other   bool   // it serves another cluster, which cannot be inspected
	last    migration.Rollout
}

// errStuck means that a takeover makes no progress.
var errStuck = errors.New("no progress")

// watch waits until everything has been healthy for a while. It returns an error if a Pod fails permanently, there is
// no progress within the timeout, or the context ends.
func (w *takeover) watch(ctx context.Context, say func(string)) (string, error) {
	best, since, well := -1, time.Now(), time.Time{}
	var waits string
	for {
		far, left, err := w.progress(ctx)
		switch {
		case ctx.Err() != nil:
			return "", errors.New("it was interrupted")
		case w.last.Failure != nil:
			return "", fmt.Errorf("the Pod %s fails: %s", w.last.Failure.Pod, w.last.Failure.Reason)
		case err != nil:
			left = err.Error() // the API server may be briefly unavailable
		}
		if far > best {
			best, since = far, time.Now()
		}
		if left != "" {
			well = time.Time{}
		} else if well.IsZero() {
			well = time.Now()
		}
		if waits = left; left == "" {
			waits = "healthy, verifying that it stays so"
			if time.Since(well) >= w.o.Watch {
				return w.summary(), nil
			}
		} else if time.Since(since) > w.o.Timeout {
			return "", fmt.Errorf("%w for %s: %s", errStuck, w.o.Timeout, left)
		}
		say(pods(w.last) + ", " + waits)
		_ = poll.Sleep(ctx, time.Second) // the loop checks the context
	}
}

// progress returns the progress as a growing number, and what is missing, or "".
func (w *takeover) progress(ctx context.Context) (far int, left string, err error) {
	now, err := w.running.Reload(ctx, w.client)
	if err != nil {
		return 0, "", err
	}
	if now.Previous() == nil {
		return 0, "", errors.New("the change was reverted externally")
	}
	w.running.Workload = now
	if w.last, err = now.Rollout(ctx, w.client); err != nil {
		return 0, "", err
	}
	far = int(2*w.last.Ready + w.last.New)
	if !w.last.Done {
		return far, strings.TrimSpace("waiting for Pods " + w.last.WaitingReason), nil
	}
	if w.other {
		return far + 4, "", nil
	}
	if lease := w.running.Lease(); lease != nil {
		holder, err := lease.Holder(ctx, w.client)
		if err != nil || holder == "" || holder == w.holder {
			return far + 1, "waiting for a new leader", err
		}
	}
	lost, err := w.before.Regressions(ctx, w.client, w.running.Program)
	if err != nil || len(lost) > 0 {
		return far + 2, strings.Join(lost, "; "), err
	}
	if w.running.Program == migration.ControllerManager {
		failing, err := w.before.Failing(ctx, w.client, w.last.StartedAt)
		if err != nil || len(failing) > 0 {
			return far + 3, strings.Join(failing, "; "), err
		}
	}
	return far + 4, "", nil
}

func (w *takeover) summary() string {
	text := step.Count(int(w.last.Ready), "Pod")
	if len(w.last.Absent) > 0 {
		text += ", without " + strings.Join(w.last.Absent, ", ") + ", which does not report"
	}
	return text
}

// explain shows the end of a failed Pod's log.
func (w *takeover) explain(s *report.Screen, err error) {
	s.Prose("   ", report.InkError, err.Error())
	if w.last.Failure != nil && len(w.last.Failure.Log) > 0 {
		s.Line("   The end of its log:")
		s.Quote(strings.Join(w.last.Failure.Log, "\n"))
	}
}

// pods draws a progress bar of the new Pods. Ready Pods are filled.
func pods(r migration.Rollout) string {
	const most = 20
	total := int(max(r.Total, r.Ready, 1))
	width := min(total, most)
	ready, fresh := int(r.Ready)*width/total, int(r.New)*width/total
	picture := strings.Repeat("■", ready) + strings.Repeat("▣", max(fresh-ready, 0))
	picture += strings.Repeat("□", max(width-max(fresh, ready), 0))
	return fmt.Sprintf("%s %d of %d new Pods ready", picture, r.Ready, total)
}
