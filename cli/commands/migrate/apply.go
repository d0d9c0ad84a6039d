package migrate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"k8s.io/client-go/kubernetes"

	"underlay/cli/migration"
	"underlay/cli/report"
	"underlay/internal/poll"
	"underlay/internal/step"
)

// move moves every part that can be moved, and stops at the first that fails.
func (o *Options) move(ctx context.Context, s *report.Screen, m *movePlan) error {
	blocked, lasting := false, []*objectMove{}
	s.Line("")
	for _, part := range m.Parts {
		if err := releaseFields(ctx, s, m, part); err != nil {
			return err
		}
		switch {
		case part.State == stateNone:
			continue
		case part.State == stateUnderlay:
			s.Done(title(part.program) + ": it runs Underlay.")
			continue
		case part.State != stateUnderway && o.isBlocked(part):
			blocked = true
			s.Failure(fmt.Errorf("%s: not moved, see above", title(part.program)))
			continue
		}
		if err := o.movePart(ctx, s, m, part); err != nil {
			return &report.ExitError{Code: 1, Err: err}
		}
		for _, object := range part.Objects {
			blocked = blocked || object.Kind == migration.StaticPod && object.State != stateUnderlay
			if object.Lasting != "" && object.State == stateOld {
				lasting = append(lasting, object)
			}
		}
	}
	for _, object := range lasting {
		narrow := &report.Page{Width: report.NarrowWidth}
		s.Line(narrow.Wrap(" ", object.Kind+" "+object.Object+" belongs to "+object.Manager+". To make the change permanent:"))
		for _, line := range object.lastingLines("   ") {
			s.Line(line)
		}
	}
	if blocked {
		return &report.ExitError{Code: exitChanges}
	}
	return m.foundAny()
}

// isBlocked reports whether a part has a problem, or a doubt that was not overruled.
func (o *Options) isBlocked(part *programMove) bool {
	return len(part.Problems) > 0 || (len(part.Warnings) > 0 && !o.Force)
}

func (m *movePlan) foundAny() error {
	for _, part := range m.Parts {
		if part.State != stateNone {
			return nil
		}
	}
	return &report.ExitError{Code: 1, Err: errors.New("neither openstack-cloud-controller-manager nor cinder-csi-plugin was found")}
}

// movePart moves the objects of one program, each after the previous one is healthy. If one fails, all are rolled back,
// so that no program is left partly moved.
func (o *Options) movePart(ctx context.Context, s *report.Screen, m *movePlan, part *programMove) error {
	client := m.cluster.Kubernetes
	before, err := migration.TakeBaseline(ctx, client)
	if err != nil {
		return err
	}
	var moved []*objectMove
	for _, object := range part.Objects {
		if len(object.missing) > 0 {
			err := s.Step("rights", func(func(string)) (string, error) {
				return accountName(object.subject) + " is authorized", part.program.Grant(ctx, client, object.subject)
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
			err = s.Step("image", func(func(string)) (string, error) { return object.running.String(), changeImage(ctx, client, object) })
			if err != nil {
				if object.running.Previous() != nil {
					moved = append(moved, object)
				}
				return errors.Join(err, o.rollBackAll(ctx, s, m, part, moved))
			}
		}
		moved = append(moved, object)
		err = s.Step("takeover", func(say func(string)) (string, error) { return w.watch(ctx, say) })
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
		s.Done(fmt.Sprintf("%s: Underlay serves %s.", title(part.program), step.Count(volumes, "attached volume")))
	default:
		s.Done(fmt.Sprintf("%s: Underlay serves %s and %s.", title(part.program), step.Count(nodes, "node"), step.Count(services, "load balancer")))
	}
	return nil
}

// changeImage changes the image. It is not interrupted by the context, so that its result is known
// and can be rolled back.
func changeImage(ctx context.Context, client kubernetes.Interface, object *objectMove) error {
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
func (o *Options) rollBackAll(ctx context.Context, s *report.Screen, m *movePlan, part *programMove, moved []*objectMove) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rollbackTimeout)
	defer cancel()
	var problems []error
	for _, object := range moved {
		problems = append(problems, o.restore(ctx, s, m, object, false))
		object.Result = "taken back"
	}
	if err := errors.Join(problems...); err != nil {
		return fmt.Errorf("%s could not be restored: %w\nrun: %s", title(part.program), err, o.backCommand(part.program))
	}
	return nil
}

// restore restores one object and waits for its Pods.
func (o *Options) restore(ctx context.Context, s *report.Screen, m *movePlan, object *objectMove, failFast bool) error {
	client := m.cluster.Kubernetes
	return s.Step("back", func(say func(string)) (string, error) {
		if err := object.running.Restore(ctx, client); err != nil {
			return "", err
		}
		return object.running.String() + " is restored", awaitPods(ctx, client, object.running.Workload, failFast, say)
	})
}

// errPodFails means that waiting for a Pod does not help.
var errPodFails = errors.New("its Pod fails")

// awaitPods waits until the Pods of a workload are those of its template, and ready. With failFast, a Pod that fails
// ends the wait.
func awaitPods(ctx context.Context, client kubernetes.Interface, w *migration.Workload, failFast bool, say func(string)) error {
	for began := time.Now(); ; {
		var r migration.Rollout
		now, err := w.Reload(ctx, client)
		if err == nil {
			r, err = now.Rollout(ctx, client)
			say(pods(r))
		}
		switch {
		case r.Done:
			return nil
		case failFast && r.Failure != nil:
			return fmt.Errorf("%s: %w: %s: %s", w, errPodFails, r.Failure.Pod, r.Failure.Reason)
		case poll.Sleep(ctx, time.Second) != nil:
			return errors.Join(fmt.Errorf("the Pods of %s are not ready after %s", w, time.Since(began).Round(time.Second)), err)
		}
	}
}

// releaseFields gives up the fields that an earlier release of the tool, or a killed command, still owns.
func releaseFields(ctx context.Context, s *report.Screen, m *movePlan, part *programMove) error {
	for _, object := range part.Objects {
		if !object.running.OwnsFields() {
			continue
		}
		err := s.Step("fields released", func(func(string)) (string, error) {
			return object.running.String(), object.running.ReleaseFields(ctx, m.cluster.Kubernetes)
		})
		if err != nil {
			return err
		}
	}
	return nil
}
