package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"underlay/cli/connect"
	"underlay/cli/migration"
	"underlay/cli/report"
	"underlay/cli/snapshot"
)

// exitChanges is the exit code if something would change or has to be corrected.
const exitChanges = 2

// Run prints what a move would change. With Apply it moves, and with Back it restores. The error has the exit code, for
// report.ExitCode.
func Run(ctx context.Context, o Options, out io.Writer) error {
	if err := o.Check(); err != nil {
		return err
	}
	k, err := o.Target.Kube()
	if err != nil {
		return err
	}
	if k.Context != "" {
		report.Line(o.Target.Remarks(), "Using context %s.", k.Context)
	}
	m, err := o.examine(ctx, k.Client)
	if err != nil {
		return err
	}
	switch {
	case o.Back:
		return o.rollBack(ctx, out, m)
	case o.Apply && o.JSON:
		s := report.NewScreen(io.Discard, true)
		defer s.Close()
		err = o.move(ctx, s, m)
		return errors.Join(m.writeJSON(out), err)
	case o.Apply:
		m.show(out, report.NarrowPage(out))
		s := report.NewScreen(out, false)
		defer s.Close()
		return o.move(ctx, s, m)
	case o.JSON:
		err = m.writeJSON(out)
	default:
		p := report.NarrowPage(out)
		m.show(out, p)
		m.printNextStep(out, p)
	}
	if err != nil {
		return err
	}
	return m.exitError()
}

// examine finds both programs and plans the move.
func (o *Options) examine(ctx context.Context, client kubernetes.Interface) (*movePlan, error) {
	s := connect.WithoutCloud(client)
	if err := s.Read(ctx); err != nil {
		return nil, err
	}
	found, err := findPrograms(ctx, s.Snapshot)
	if err != nil {
		return nil, err
	}
	m := &movePlan{cluster: s, Stops: []string{}, Unchecked: []string{}, Parts: []*programMove{}}
	for _, program := range []migration.Program{migration.ControllerManager, migration.Driver} {
		if !o.wanted(program) || len(o.chosen(found.Of(program))) == 0 && len(found.Of(program)) > 0 {
			continue
		}
		part, err := o.examinePart(ctx, s, found, program)
		if err != nil {
			return nil, err
		}
		m.collectStops(part)
		m.Parts = append(m.Parts, part)
	}
	if o.Target.Namespace != "" && !slices.ContainsFunc(m.Parts, func(part *programMove) bool { return len(part.Objects) > 0 }) {
		return nil, fmt.Errorf("namespace %s has nothing to move: leave out --namespace", o.Target.Namespace)
	}
	return m, nil
}

// findPrograms returns the workloads that run the controller manager and the CSI driver.
func findPrograms(ctx context.Context, read *snapshot.Snapshot) (*migration.Found, error) {
	daemonSets, deployments, statefulSets := read.DaemonSets(ctx), read.Deployments(ctx), read.StatefulSets(ctx)
	pods := read.Pods(ctx, metav1.NamespaceAll, nil)
	if err := cmp.Or(daemonSets.Err, deployments.Err, statefulSets.Err, pods.Err); err != nil {
		return nil, err
	}
	return migration.FindAmong(daemonSets.Value, deployments.Value, statefulSets.Value, pods.Value), nil
}
