package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	explaincmd "underlay/cli/commands/explain"
	"underlay/cli/connect"
	"underlay/cli/explain"
	"underlay/cli/report"
	"underlay/cli/snapshot"
	"underlay/internal/cloud"
	"underlay/internal/lists"
)

// Options are the flags of the command.
type Options struct {
	// Target.Namespace narrows the Services, orphans and volumes.
	Target connect.Options
	JSON   bool
	// Patience is the silence after which the command gives up; 0 means the default.
	Patience time.Duration
}

// Run prints the status of a cluster. If some part cannot be read, it prints the others, and returns the error: this
// command is used during outages.
func Run(ctx context.Context, out io.Writer, o Options) error {
	cluster, err := o.Target.Open(ctx)
	if err != nil {
		return runWithoutCloud(ctx, out, o, err)
	}
	ctx, reads := snapshot.WithRecorder(ctx)
	r, unread := Read(ctx, cluster, o)
	switch {
	case r == nil:
		return unread
	case o.JSON:
		return errors.Join(report.WriteJSON(out, r), unread)
	}
	apis := reads.Unread(ctx, func(u snapshot.Unread) bool {
		return errors.Is(unread, u.Err) || u.API == snapshot.Nova // no table needs Nova, but the check of every node does
	})
	if len(apis) > 0 {
		explaincmd.ShowUnread(out, report.NarrowPage(out), apis)
		report.Line(out, "")
	}
	r.show(out, report.NewPage(out), o.Target)
	return unread
}

// runWithoutCloud prints why Underlay's pods cannot start, if that is so. It always returns an error.
func runWithoutCloud(ctx context.Context, out io.Writer, o Options, unopened error) error {
	r := &Report{CannotStart: lists.Map(o.Target.StartupFailures(ctx, unopened), newOutage), PodNetwork: explain.NotCheckedPodNetwork("there are no credentials for OpenStack")}
	if len(r.CannotStart) == 0 {
		return unopened
	}
	r.suggest(o.Target)
	if o.JSON {
		return errors.Join(report.WriteJSON(out, r), connect.CloudNotChecked(unopened))
	}
	r.showCannotStart(out, report.NarrowPage(out))
	return connect.CloudNotChecked(unopened)
}

// Read returns the status of a cluster, and why parts of it are unknown. The report is nil only if the cluster's ID, nodes
// or Services cannot be read.
func Read(ctx context.Context, cluster *connect.Cluster, o Options) (*Report, error) {
	reader := cluster.Reader()
	defer connect.ShowProgress(o.Target.Remarks(), reader)()
	s := newReading(reader, o.Target.Namespace)
	waiter := connect.NewWaiter(cluster, o.Patience, o.Target.Remarks())
	if err := s.readCluster(ctx); err != nil {
		return nil, err
	}
	setup := cluster.Setup
	noLogin := waiter.Login(ctx, setup.Cloud)
	var noVolumes, noRest error
	snapshot.Together(func() {
		if noLogin != nil && setup.Volumes == setup.Cloud {
			_ = s.readVolumes(ended(ctx)) // noLogin is the cause
			return
		}
		noVolumes = setup.Volumes.Explain(waiter.Run(ctx, s.readVolumes))
	}, func() {
		if noLogin != nil {
			return
		}
		noRest = waiter.Run(ctx, func(ctx context.Context) error {
			cluster.SettleRoutes(ctx, s.reader)
			return s.readPaths(ctx)
		})
	})
	if noLogin != nil {
		_ = s.readPaths(ended(ctx)) // noLogin is the cause
		s.report.PodNetwork = explain.NotCheckedPodNetwork("the login to OpenStack has failed")
	}
	s.report.suggest(o.Target)
	return &s.report, connect.Distinct(setup.Cloud, noLogin, noRest, noVolumes)
}

// ended returns a context in which a snapshot gives what it has, and makes no call.
func ended(ctx context.Context) context.Context {
	ctx, cancel := context.WithCancel(ctx)
	cancel()
	return ctx
}

// Of is Read with the clients of a reader, for as long as the context lasts.
func Of(ctx context.Context, reader *explain.Reader, namespace string) (*Report, error) {
	s := newReading(reader, namespace)
	if err := s.readCluster(ctx); err != nil {
		return nil, err
	}
	return &s.report, errors.Join(s.readPaths(ctx), s.readVolumes(ctx))
}

// reading fills a report from one snapshot.
type reading struct {
	reader    *explain.Reader
	read      *snapshot.Snapshot
	namespace string
	report    Report
}

func newSnapshot(reader *explain.Reader) *snapshot.Snapshot {
	return snapshot.New(snapshot.Options{Kubernetes: reader.Kubernetes, Cloud: reader.Cloud, Cinder: reader.Volumes, Whole: true})
}

func newReading(reader *explain.Reader, namespace string) *reading {
	s := &reading{read: newSnapshot(reader), namespace: namespace}
	s.reader = reader.On(s.read)
	s.reader.OnlyAPIs = true
	s.report.PodNetwork = explain.NotCheckedPodNetwork("the nodes could not be read")
	return s
}

// firstAnswerTimeout is how long the API server may take for its first answer.
const firstAnswerTimeout = 15 * time.Second

// readCluster reads the objects that the tables list. Only the volumes may be missing.
func (s *reading) readCluster(ctx context.Context) error {
	first, cancel := context.WithTimeout(ctx, firstAnswerTimeout)
	defer cancel()
	if err := s.read.ClusterUID(first).Err; errors.Is(err, snapshot.ErrNoAnswer) {
		return fmt.Errorf("reach the API server: %w", err)
	} else if err != nil {
		return err
	}
	var noNodes, noServices error
	snapshot.Together(
		func() { noNodes = s.read.Nodes(ctx).Err },
		func() { noServices = s.read.Services(ctx, metav1.NamespaceAll).Err },
		func() { s.read.PersistentVolumes(ctx) },
		func() { s.report.CannotStart = lists.Map(s.reader.StartupFailures(ctx), newOutage) },
	)
	return cmp.Or(noNodes, noServices)
}

func (s *reading) readVolumes(ctx context.Context) (err error) {
	s.report.Volumes, err = readVolumes(ctx, s.read, s.namespace)
	return err
}

// readPaths fills in all but the volumes.
func (s *reading) readPaths(ctx context.Context) error {
	var noSurvey, noOrphans error
	snapshot.Together(
		func() { noSurvey = s.survey(ctx) },
		func() { noOrphans = s.readOrphans(ctx) },
	)
	return errors.Join(noSurvey, noOrphans, s.failures(ctx))
}

// survey fills in the Services, the nodes and the faults. The error is why a cell of the tables is unknown.
func (s *reading) survey(ctx context.Context) error {
	survey, err := s.reader.Survey(ctx, s.namespace)
	if err != nil {
		return err
	}
	r := &s.report
	r.PodNetwork = survey.PodNetwork
	r.Services, r.Nodes = lists.Map(survey.Services, newService), lists.Map(survey.Routes, newNode)
	r.Outages, r.Warnings = lists.Map(survey.Outages, newOutage), lists.Map(survey.Warnings, newOutage)
	r.Events, r.NotChecked = survey.Events, survey.Unread
	var noBalancer, noRoute error
	for _, service := range lists.Pointers(survey.Services) {
		noBalancer = cmp.Or(noBalancer, service.Unread, service.UnreadMembers)
	}
	for i, route := range lists.Pointers(survey.Routes) {
		if r.Nodes[i].NextHop == Unknown {
			noRoute = cmp.Or(noRoute, route.Unread)
		}
	}
	slices.SortFunc(r.Services, func(x, y Service) int { return strings.Compare(x.Service, y.Service) })
	slices.SortStableFunc(r.Nodes, func(x, y Node) int { return strings.Compare(x.Node, y.Node) })
	return errors.Join(noBalancer, noRoute)
}

// failures returns the errors of the reads behind the verdicts. The tables need fewer rights than the verdicts, so what
// is refused or does not exist is only not checked. The volumes have other credentials, and report for themselves.
func (s *reading) failures(ctx context.Context) error {
	all := []error{ctx.Err()}
	for _, failure := range s.read.Failures() {
		refused := absent(failure.Err) || apierrors.IsForbidden(failure.Err)
		missing := errors.Is(failure.Err, cloud.ErrNotFound) || apierrors.IsNotFound(failure.Err)
		if !refused && !missing && !failure.OfVolumes() {
			all = append(all, failure.Err)
		}
	}
	return errors.Join(all...)
}
