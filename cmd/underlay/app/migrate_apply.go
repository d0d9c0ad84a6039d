package app

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"underlay/internal/poll"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/migration"
)

// move moves every part that can be moved, and stops at the first that fails.
func (o *migrateOptions) move(ctx context.Context, s *screen, m *migrationPlan) error {
	blocked, lasting := false, []*migrationObject{}
	s.line("")
	for _, part := range m.Parts {
		switch {
		case part.State == stateNone:
			continue
		case part.State == stateUnderlay:
			s.done(title(part.program) + ": it runs Underlay.")
			continue
		case len(part.Problems) > 0 && part.State != stateUnderway, len(part.Warnings) > 0 && !o.force && part.State != stateUnderway:
			blocked = true
			s.failure(fmt.Errorf("%s: not moved, see above", title(part.program)))
			continue
		}
		if err := o.movePart(ctx, s, m, part); err != nil {
			return &ExitError{Code: 1, Err: err}
		}
		for _, object := range part.Objects {
			blocked = blocked || object.Kind == migration.StaticPod && object.State != stateUnderlay
			if object.Lasting != "" && object.State == stateOld {
				lasting = append(lasting, object)
			}
		}
	}
	for _, object := range lasting {
		s.prose(" ", nil, object.Kind+" "+object.Object+" belongs to "+object.Manager+". To make the change permanent:")
		s.line("   " + text.Line(object.Lasting))
	}
	if blocked {
		return &ExitError{Code: exitMigrate}
	}
	return m.foundAny()
}

func (m *migrationPlan) foundAny() error {
	for _, part := range m.Parts {
		if part.State != stateNone {
			return nil
		}
	}
	return &ExitError{Code: 1, Err: errors.New("neither openstack-cloud-controller-manager nor cinder-csi-plugin was found")}
}

// movePart moves the objects of one program, each after the previous one is healthy. If one fails, all are rolled back,
// so that no program is left partly moved.
func (o *migrateOptions) movePart(ctx context.Context, s *screen, m *migrationPlan, part *migrationPart) error {
	client := m.cluster.Kubernetes
	before, err := migration.TakeBaseline(ctx, client)
	if err != nil {
		return err
	}
	var moved []*migrationObject
	for _, object := range part.Objects {
		if len(object.missing) > 0 {
			err := s.step("rights", func(func(string)) (string, error) {
				return accountName(object.subject) + " has the required rights", part.program.Grant(ctx, client, object.subject)
			})
			if err != nil {
				return err
			}
		}
		if object.State == stateUnderlay || !object.running.Movable() {
			continue
		}
		w := &takeover{o: o, client: client, running: object.running, before: before, other: object.other != ""}
		if lease := object.running.Lease(); lease != nil && object.State == stateOld {
			if w.holder, err = lease.Holder(ctx, client); err != nil {
				return err
			}
		}
		if object.State == stateOld {
			err = s.step("image", func(func(string)) (string, error) { return object.running.String(), changeImage(ctx, client, object) })
			if err != nil {
				if object.running.Previous() != nil {
					moved = append(moved, object)
				}
				return errors.Join(err, o.rollBackAll(ctx, s, m, part, moved))
			}
		}
		moved = append(moved, object)
		err = s.step("takeover", func(say func(string)) (string, error) { return w.watch(ctx, say) })
		if err != nil {
			object.Result = "taken back"
			w.explain(s, err)
			return errors.Join(fmt.Errorf("%s failed to take over: %w", object.running, err), o.rollBackAll(ctx, s, m, part, moved))
		}
		if err := object.running.Confirm(context.WithoutCancel(ctx), client); err != nil {
			return err
		}
		object.Result = "moved"
	}
	nodes, services, volumes := before.Counts()
	switch {
	case len(moved) == 0:
	case part.program == migration.Driver:
		s.done(fmt.Sprintf("%s: Underlay serves %s.", title(part.program), step.Count(volumes, "attached volume")))
	default:
		s.done(fmt.Sprintf("%s: Underlay serves %s and %s.", title(part.program), step.Count(nodes, "node"), step.Count(services, "load balancer")))
	}
	return nil
}

// changeImage changes the image. It is not interrupted by the context, so that its result is known
// and can be rolled back.
func changeImage(ctx context.Context, client kubernetesClient, object *migrationObject) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cloudTimeout)
	defer cancel()
	err := object.running.Move(ctx, client, object.change)
	if err == nil {
		return nil
	}
	if now, unread := object.running.Reload(ctx, client); unread == nil {
		object.running.Workload = now // the change may have been applied even if the response was lost
	}
	return err
}

// rollbackTimeout is how long the old Pods may take to start again.
const rollbackTimeout = 2 * time.Minute

// rollBackAll restores objects, also if the context has ended.
func (o *migrateOptions) rollBackAll(ctx context.Context, s *screen, m *migrationPlan, part *migrationPart, moved []*migrationObject) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rollbackTimeout)
	defer cancel()
	var problems []error
	for _, object := range moved {
		problems = append(problems, o.restore(ctx, s, m, object))
		object.Result = "taken back"
	}
	if err := errors.Join(problems...); err != nil {
		return fmt.Errorf("%s could not be restored: %w\nrun underlay migrate --back", title(part.program), err)
	}
	return nil
}

// restore restores one object and waits for its Pods.
func (o *migrateOptions) restore(ctx context.Context, s *screen, m *migrationPlan, object *migrationObject) error {
	client := m.cluster.Kubernetes
	return s.step("back", func(say func(string)) (string, error) {
		if err := object.running.Restore(ctx, client); err != nil {
			return "", err
		}
		for {
			now, err := object.running.Reload(ctx, client)
			if err == nil {
				var r migration.Rollout
				if r, err = now.Rollout(ctx, client); err == nil && r.Done {
					return object.running.String() + " is restored", nil
				}
				say(pods(r))
			}
			if poll.Sleep(ctx, time.Second) != nil {
				return "", errors.Join(fmt.Errorf("the Pods of %s are not ready after %s", object.running, rollbackTimeout), err)
			}
		}
	})
}

// takeover watches new Pods take over from the old ones.
type takeover struct {
	o       *migrateOptions
	client  kubernetesClient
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
			if time.Since(well) >= w.o.steady {
				return w.summary(), nil
			}
		} else if time.Since(since) > w.o.timeout {
			return "", fmt.Errorf("%w for %s: %s", errStuck, w.o.timeout, left)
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
func (w *takeover) explain(s *screen, err error) {
	s.prose("   ", bad, err.Error())
	if w.last.Failure != nil && len(w.last.Failure.Log) > 0 {
		s.line("   The end of its log:")
		s.quote(strings.Join(w.last.Failure.Log, "\n"))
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
