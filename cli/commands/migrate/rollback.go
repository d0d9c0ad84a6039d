package migrate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"underlay/cli/migration"
	"underlay/cli/report"
	"underlay/internal/advice"
	"underlay/internal/lists"
	"underlay/internal/text"
)

// rollBack restores every moved object, the driver first. It changes nothing if one of them cannot be restored.
func (o *Options) rollBack(ctx context.Context, out io.Writer, m *movePlan) error {
	shown := out
	if o.JSON {
		shown = io.Discard
	}
	err := o.refuseRewritten(ctx, shown, m)
	if err == nil {
		err = o.refuseWithoutTunnel(m)
	}
	if err == nil {
		err = o.restoreParts(ctx, shown, m)
	}
	if o.JSON {
		err = errors.Join(m.writeJSON(out), err)
	}
	return err
}

// movedObjects returns the objects that have a way back.
func (p *programMove) movedObjects() []*objectMove {
	return lists.Filter(p.Objects, func(object *objectMove) bool { return object.running.Previous() != nil })
}

// refuseRewritten returns an error, and prints the way back, if the old program would not run in some object.
func (o *Options) refuseRewritten(ctx context.Context, out io.Writer, m *movePlan) error {
	p := report.NarrowPage(out)
	var commands []text.Command
	refused, restorable := false, false
	for _, part := range m.Parts {
		for _, object := range part.movedObjects() {
			how := object.running.Rewritten()
			if how == "" {
				restorable = true
				continue
			}
			refused, object.Result = true, "refused"
			p.Print(out, "%s was changed after the move: %s.", object.running, how)
			for _, line := range object.running.HelmRollback(ctx, m.cluster.Kubernetes) {
				command := o.Target.Suggest(text.Command(line))
				object.Back, commands = append(object.Back, string(command)), append(commands, command)
			}
			if object.Back == nil {
				p.Print(out, "Apply its old manifest.")
			}
		}
	}
	if !refused {
		return nil
	}
	if len(commands) > 0 {
		p.Print(out, "Read docs/how-to/move-to-underlay.md#roll-back and roll back with:")
	}
	for i, command := range commands {
		if !slices.Contains(commands[:i], command) { // a release has several objects
			p.Command(out, "  ", command)
		}
	}
	if restorable {
		p.Print(out, "Then run this command again, for the other objects.")
	}
	return errors.New("nothing was changed: the old program would not run in these Pods")
}

// refuseWithoutTunnel returns an error if the rollback would remove --allow-cluster-cidr, unless the user forces it.
func (o *Options) refuseWithoutTunnel(m *movePlan) error {
	for _, part := range m.Parts {
		for _, object := range part.movedObjects() {
			if cidrs := object.running.Settings.AllowedClusterCIDRs(); len(cidrs) > 0 && !o.Force {
				object.Result = "refused"
				return fmt.Errorf("nothing was changed: %s runs with %s, which the old program lacks, so the pods of new nodes would be unreachable without a tunnel\n"+
					"Return to the tunnel and remove the flag: docs/how-to/keep-your-cni-plugin.md#return-to-the-tunnel\n"+
					"To roll back anyway, which removes the flag, add --force", object.running, advice.AllowClusterCIDRFlag(cidrs))
			}
		}
	}
	return nil
}

func (o *Options) restoreParts(ctx context.Context, out io.Writer, m *movePlan) error {
	s := report.NewScreen(out, false)
	defer s.Close()
	var problems []error
	moved := 0
	for _, part := range slices.Backward(m.Parts) {
		moved += len(part.movedObjects())
		problems = append(problems, releaseFields(ctx, s, m, part), o.restorePart(ctx, s, m, part))
	}
	if moved == 0 {
		problems = append(problems, errors.New("nothing here was moved by underlay migrate\nApply the old manifests, or run helm rollback"))
	}
	return errors.Join(problems...)
}

// restorePart restores the objects of one program, and stops at the first that fails. If the old program does not
// start, objects whose Pods worked get Underlay again, unless the user forces the way back.
func (o *Options) restorePart(ctx context.Context, s *report.Screen, m *movePlan, part *programMove) error {
	asFound := map[*objectMove]migration.Workload{}
	for _, object := range part.movedObjects() {
		if err := tagPorts(ctx, s, m.cluster.Kubernetes, object.running); err != nil {
			return fmt.Errorf("%s was not changed: %w", object.running, err)
		}
		if object.running.Program == migration.ControllerManager {
			updateBalancerIDs(ctx, s, m.cluster.Kubernetes)
		}
		now, err := object.running.Rollout(ctx, m.cluster.Kubernetes)
		worked := err == nil && now.Done && object.State == stateUnderlay
		undoable := worked && !o.Force
		if undoable {
			asFound[object] = *object.running.Workload
		}
		limited, cancel := context.WithTimeout(ctx, o.Timeout)
		err = o.restore(limited, s, m, object, undoable)
		cancel()
		if object.Result = "as it was"; err == nil {
			continue
		}
		object.Result = "failed"
		if errors.Is(err, errPodFails) {
			err = errors.Join(err, o.undoRestore(ctx, s, m, part, asFound))
		}
		return err
	}
	return nil
}

// undoRestore gives objects what they had before --back. Its error says how they were left.
func (o *Options) undoRestore(ctx context.Context, s *report.Screen, m *movePlan, part *programMove, asFound map[*objectMove]migration.Workload) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rollbackTimeout)
	defer cancel()
	for _, object := range slices.Backward(part.Objects) {
		moved, changed := asFound[object]
		if !changed {
			continue
		}
		object.Result = "failed"
		err := s.Step("Underlay again", func(say func(string)) (string, error) {
			if err := object.running.UndoRestore(ctx, m.cluster.Kubernetes, &moved); err != nil {
				return "", err
			}
			return object.running.String(), awaitPods(ctx, m.cluster.Kubernetes, object.running.Workload, false, say)
		})
		if err != nil {
			return err
		}
	}
	return fmt.Errorf("%s: it runs Underlay again. To roll back anyway, add --force", title(part.program))
}
