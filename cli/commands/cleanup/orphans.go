package cleanup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"sync"

	"underlay/cli/connect"
	"underlay/cli/explain"
	"underlay/cli/leftovers"
	"underlay/cli/report"
	"underlay/internal/owner"
	"underlay/internal/sharedread"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/tree"
)

var errNoLongerOrphan = errors.New("the Services have changed, and one may use it now; run the command again")

// orphanSearch looks for the orphaned resources of a running cluster in a project that was read once.
type orphanSearch struct {
	state        *connect.Cluster
	clusterName  string
	byName       bool
	project      leftovers.Project
	certificates []tree.Certificate

	// comparisons lets the steps that run at the same time share one list of the Services. find creates it.
	comparisons     *sharedread.Value[comparison]
	makeComparisons sync.Once
}

// comparison is the result of leftovers.FindOrphans.
type comparison struct {
	orphans []assign.Orphan
	found   leftovers.Found
}

// find compares the project with the cluster's current Services. The Services are read after the project, and a Service
// is created before its cloud resources, so the resources of an existing Service are never mistaken for orphans.
func (s *orphanSearch) find(ctx context.Context) ([]assign.Orphan, leftovers.Found, error) {
	s.makeComparisons.Do(func() { s.comparisons = sharedread.New(s.compare) })
	current, err := s.comparisons.Get(ctx, 0)
	return current.orphans, current.found, err
}

func (s *orphanSearch) compare(ctx context.Context) (comparison, error) {
	services, err := connect.ListServices(ctx, s.state.Kubernetes)
	if err != nil {
		return comparison{}, err
	}
	running := leftovers.Running{Cluster: owner.Cluster{Name: s.clusterName, UID: s.state.UID, Alias: explain.Alias(services)}, Services: services, ByName: s.byName}
	orphans, found := leftovers.FindOrphans(s.project, s.certificates, running)
	return comparison{orphans, found}, nil
}

// allowStep returns an error unless the step still removes only orphans.
func (s *orphanSearch) allowStep(ctx context.Context, wanted step.Step) error {
	_, found, err := s.find(ctx)
	if err != nil {
		return err
	}
	for _, job := range slices.Concat(found.Phases()...) {
		if slices.ContainsFunc(job.Steps, func(one step.Step) bool { return reflect.DeepEqual(one, wanted) }) {
			return nil
		}
	}
	return errNoLongerOrphan
}

// deleteCertificate returns the task that deletes a certificate if it is still an orphan and no listener uses it.
func (s *orphanSearch) deleteCertificate(o assign.Orphan) *task {
	t := deleteCertificate(s.state.Cloud, o.ID, o.Service, o.Name)
	remove := t.do
	t.do = func(ctx context.Context) error {
		orphans, _, err := s.find(ctx)
		if err != nil {
			return err
		}
		if !slices.Contains(orphans, o) {
			return errNoLongerOrphan
		}
		return remove(ctx)
	}
	return t
}

// findOrphans returns the plan of --orphans.
func (o *job) findOrphans(ctx context.Context, out io.Writer) (*cleanupPlan, error) {
	state, err := o.runningCluster().Read(ctx)
	if errors.Is(err, connect.ErrNoCluster) {
		return nil, &report.ExitError{Code: exitRemaining, Err: fmt.Errorf("--orphans requires access to the running cluster: %w", err)}
	}
	if err != nil {
		return nil, err
	}
	if o.ClusterID != "" && o.ClusterID != state.UID {
		return nil, &report.ExitError{Code: exitRemaining, Err: fmt.Errorf("--cluster-id does not match the cluster in your kubeconfig, whose ID is %s", state.UID)}
	}
	o.watchdog.ShowReading(out)
	search := &orphanSearch{state: state, clusterName: o.ClusterName, byName: o.ByName}
	if state.Setup.Manager != nil {
		search.clusterName = state.Setup.ClusterName
	}
	if search.project, err = ReadProject(ctx, state.Snapshot); err != nil {
		return nil, err
	}
	work := &cleanupPlan{stepTimeout: o.Timeout / stepsPerTimeout, orphans: true}
	if search.certificates, err = storedCertificates(ctx, state.Cloud, state.Config.LoadBalancer.ContainerStore, work); err != nil {
		return nil, err
	}
	if search.project, err = survey(ctx, state.Cloud, search.project); err != nil {
		return nil, err
	}
	cluster := leftovers.Selector{UID: state.UID, Name: search.clusterName}
	owners := leftovers.FindOwners(search.project, cluster, leftovers.Witness{Nodes: serversOf(state.Nodes)})
	o.protect(&search.project, owners)
	orphans, found, err := search.find(ctx)
	if err != nil {
		return nil, err
	}
	remover := leftovers.NewRemover(state.Cloud)
	remover.Allow = search.allowStep
	o.addFound(remover, found, portOwners(search.project), work)
	var certificates []chain
	for _, orphan := range orphans {
		if orphan.Kind == assign.OrphanCertificate {
			certificates = append(certificates, chain{search.deleteCertificate(orphan)})
		}
	}
	work.phases = append(work.phases, certificates)
	o.addStrayPorts(remover, search.project, work)
	return work, nil
}
