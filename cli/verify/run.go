package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"

	"underlay/internal/text"
	"underlay/pkg/probe"
)

// Options select the checks of a run and configure its pods.
type Options struct {
	// Images are tried on each node in this order, until one starts the probe.
	Images []Image
	// PullSecrets are used in addition to the pull secrets of the images.
	PullSecrets []types.NamespacedName
	// Selector is a label selector for the nodes to verify. If it is empty, all nodes are verified.
	Selector string
	// DNS makes the pods resolve the name of a Service. Keystone, unless it is nil, makes them connect to Keystone.
	DNS      bool
	Keystone *Keystone
	// Egress is a HOST:PORT that the pods connect to. If it is empty, egress is not checked.
	Egress string
	// Balancer enables the check of a Service of type LoadBalancer. BalancerAnnotations are put on that Service.
	Balancer            bool
	BalancerAnnotations map[string]string
	// Volume enables the check of a volume. It uses StorageClass, or a class of the Cinder driver if that is empty.
	Volume       bool
	StorageClass string
	// SnapshotClass, unless it is empty, enables the check that takes and restores snapshots of the volume, and implies
	// Volume. SnapshotTimeout is how long it may take to create, delete or restore one snapshot; 0 means
	// DefaultSnapshotTimeout.
	SnapshotClass   string
	SnapshotTimeout time.Duration
	// PodTimeout is how long a probe may take to start. Timeout is how long the load balancer or the volume may take to
	// become usable, and also how long it may take to be deleted.
	PodTimeout, Timeout time.Duration
	// ClusterCIDRs are used in the commands that a finding suggests. They are empty if they are unknown.
	ClusterCIDRs []netip.Prefix

	// Namespace is an existing namespace for the run's objects. If it is empty, the run creates its own.
	Namespace string
	// Labels and Annotations are put on every object that the run creates.
	Labels, Annotations map[string]string
	// Requests and Limits of each probe are added to the defaults: no requests, and a limit of 128Mi of memory.
	Requests, Limits v1.ResourceList
	// Overrides is a strategic merge patch in JSON for every pod, or empty.
	Overrides []byte
}

// DefaultSnapshotTimeout is enough for a backup of the run's volume on a busy cloud.
const DefaultSnapshotTimeout = 15 * time.Minute

// Verifier runs the checks. Only Kubernetes is required.
type Verifier struct {
	Kubernetes kubernetes.Interface
	// Dynamic is required for Options.SnapshotClass. If it is set, the cleanup also removes the snapshots of killed runs.
	Dynamic dynamic.Interface
	// Cloud and Explainer are read only after a failure. Without them, the diagnosis uses only the probes' results.
	Cloud     Cloud
	Explainer Explainer
	// RoutesOff is true if the cluster is known not to use routes on the router for pod traffic.
	RoutesOff bool
	// RouterID is router-id in the [Route] section of cloud.conf.
	RouterID string
	// OnLink is true if pod traffic uses the routes of `underlay node-config --on-link`.
	OnLink bool
	// DescribeTunnel returns a sentence that says whether pod traffic uses a tunnel. It may be nil.
	DescribeTunnel func(context.Context) string
	// Progress is called with all checks after each change. The calls do not overlap.
	Progress func([]Check)
	// Closing GiveUp makes the cleanup stop waiting for deleted objects to disappear. Kubernetes continues to delete
	// them.
	GiveUp <-chan struct{}

	// greet and connect contact the load balancer and the egress address from the host that runs this command.
	greet   func(ctx context.Context, address string) (probe.Greeting, error)
	connect func(ctx context.Context, address string, timeout time.Duration) (probe.Failure, netip.AddrPort)
}

// run holds the state of one call of Verifier.Run.
type run struct {
	Verifier
	Options
	scope   runScope
	rootUID types.UID
	// quotasBeforeRun are the ResourceQuotas of Options.Namespace, as they were before the run created anything.
	quotasBeforeRun []v1.ResourceQuota
	// class is the StorageClass for the volume check, or nil without that check.
	class         *storagev1.StorageClass
	snapshotClass *snapshotClass
	// pullSecrets are the Secrets that the probes use to pull their images. copiedSecrets names the pull secrets that the
	// run has copied into its namespace.
	pullSecrets   []v1.LocalObjectReference
	copiedSecrets []string
	// hostRun has the namespace of the host senders. It is nil unless the run has created one for them.
	hostRun *run
	// observed holds the results. Checks that run in parallel write different fields, so it needs no lock.
	observed observation

	mu     sync.Mutex
	report Report
}

// Run verifies the cluster. An error means that nothing was created. When the context ends, Run stops checking, but
// still removes what it has created.
func (v Verifier) Run(ctx context.Context, o Options) (*Report, error) {
	if v.greet == nil {
		v.greet, v.connect = probe.Greet, probe.Connect
	}
	o.Volume = o.Volume || o.SnapshotClass != ""
	o.SnapshotTimeout = cmp.Or(o.SnapshotTimeout, DefaultSnapshotTimeout)
	r := &run{Verifier: v, Options: o, report: Report{Checks: o.initialChecks(), Findings: []Finding{}, Warnings: []Finding{}, Notes: []string{}}}
	if err := r.prepare(ctx); err != nil {
		return nil, err
	}
	r.report.Namespace = r.scope.namespace
	r.observed.scope = r.scope

	var background sync.WaitGroup
	alive, stop := context.WithCancel(ctx)
	defer stop()
	background.Go(func() { r.sendHeartbeats(alive) })
	var abandoned []runScope
	var search sync.WaitGroup
	search.Go(func() { abandoned = r.findAbandoned(ctx) })

	r.runChecks(ctx)
	r.diagnose(ctx)
	interrupted := ctx.Err() != nil
	r.skipUnfinishedChecks(interrupted)
	r.setState(CheckCleanup, Running, "looking for what earlier runs have left")
	search.Wait()
	stop()
	background.Wait()
	clean := r.cleanUp(context.WithoutCancel(ctx), abandoned)

	failed := slices.ContainsFunc(r.report.Checks, func(c Check) bool { return c.State == Failed && c.Name != CheckCleanup })
	switch {
	case interrupted || len(r.observed.nodesWithServer()) == 0 || !clean && !failed:
		r.report.Result = Incomplete
	case failed:
		r.report.Result = Failed
	default:
		r.report.Result = Passed
	}
	return &r.report, nil
}

func (o *Options) initialChecks() []Check {
	disabled := map[string]bool{
		CheckDNS: !o.DNS, CheckKeystone: o.Keystone == nil, CheckEgress: o.Egress == "", CheckBalancer: !o.Balancer, CheckVolume: !o.Volume,
		CheckSnapshot: o.SnapshotClass == "",
	}
	var all []Check
	for _, name := range []string{
		CheckProbes, CheckPods, CheckSource, CheckMTU, CheckNodes, CheckNodeToPod, CheckDNS, CheckKeystone, CheckEgress,
		CheckBalancer, CheckVolume, CheckSnapshot, CheckCleanup,
	} {
		if !disabled[name] {
			all = append(all, Check{Name: name, State: Waiting})
		}
	}
	return all
}

// requestTimeout bounds a step that waits only for the API server.
const requestTimeout = 30 * time.Second

// prepare reads what the run needs, and then creates the run's first object, which is its namespace or its
// ServiceAccount. The creation comes last, so that an error leaves nothing to clean up.
func (r *run) prepare(ctx context.Context) error {
	if err := r.CheckOverrides(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	list, err := r.Kubernetes.CoreV1().Nodes().List(ctx, metav1.ListOptions{LabelSelector: r.Selector})
	if err != nil {
		return fmt.Errorf("list nodes: %w", err)
	}
	var nonLinux []string
	for i := range list.Items {
		if n := &list.Items[i]; cmp.Or(n.Labels[v1.LabelOSStable], "linux") == "linux" {
			r.observed.nodes = append(r.observed.nodes, &node{Node: n})
		} else {
			nonLinux = append(nonLinux, n.Name)
		}
	}
	if len(r.observed.nodes) == 0 {
		return errors.New("found no Linux node to verify")
	}
	if len(r.Images) == 0 {
		return errors.New("found neither a controller manager nor a CSI driver whose image has the probe: name one with --image")
	}
	if len(nonLinux) > 0 {
		r.addNote("Left out because they do not run Linux: %s.", Names(nonLinux))
	}
	slices.SortFunc(r.observed.nodes, func(a, b *node) int { return strings.Compare(a.Name, b.Name) })
	if r.Volume {
		if r.class, err = r.chooseClass(ctx); err != nil {
			return err
		}
	}
	if r.SnapshotClass != "" {
		if r.snapshotClass, err = r.readSnapshotClass(ctx); err != nil {
			return err
		}
	}
	if r.Namespace != "" {
		r.quotasBeforeRun = r.listQuotas(ctx, r.Namespace)
	}
	return r.createRootObject(ctx)
}

// runChecks starts the server pods and runs all checks. Checks that do not depend on each other run in parallel.
func (r *run) runChecks(ctx context.Context) {
	r.startServers(ctx)
	if ctx.Err() != nil || len(r.observed.nodesWithServer()) == 0 {
		return
	}
	var all sync.WaitGroup
	if r.Balancer {
		all.Go(func() { r.checkBalancer(ctx) })
	}
	if r.Volume {
		all.Go(func() { r.checkVolume(ctx) })
	}
	if r.DNS {
		r.awaitDNS(ctx)
	}
	r.checkNetwork(ctx)
	if r.DescribeTunnel != nil && ctx.Err() == nil {
		r.addNote("%s", r.DescribeTunnel(ctx))
	}
	all.Wait()
	r.checkNodeToPod(ctx)
	if r.SnapshotClass != "" {
		r.checkSnapshots(ctx)
	}
}

// diagnose adds the causes of the failed checks to the report. It does nothing after an interruption, because a cause
// would then be a guess from incomplete results.
func (r *run) diagnose(ctx context.Context) {
	needsCause := func(c Check) bool { return c.State == Failed || c.State == Running }
	if ctx.Err() != nil || !slices.ContainsFunc(r.report.Checks, needsCause) {
		return
	}
	r.setState(CheckCleanup, Waiting, "after the search for the causes")
	f := r.readFacts(ctx)
	if ctx.Err() != nil {
		return
	}
	warns := map[string]bool{}
	if len(r.observed.lookups) > 0 {
		for _, c := range r.observed.dnsAndKeystoneChecks(f) {
			r.setCheck(c)
			warns[c.Name] = c.State == Warning
		}
	}
	findings := diagnose(&r.observed, f)
	if slices.ContainsFunc(r.observed.hostPaths, (*path).anyProtocolFailed) {
		state := nodeToPodState(findings, f)
		r.setCheck(r.observed.nodeToPodCheck(state))
		warns[CheckNodeToPod] = state == Warning
	}
	for _, found := range findings {
		if warns[found.Check] {
			r.report.Warnings = append(r.report.Warnings, found)
		} else {
			r.report.Findings = append(r.report.Findings, found)
		}
	}
	if warns[CheckKeystone] {
		r.addNote("Access from pods to Keystone may be blocked on purpose, so this is only a warning. To require it, add --egress %s.", r.Keystone.Address)
	}
}

// skipUnfinishedChecks marks the checks that have no result as skipped, except for the cleanup.
func (r *run) skipUnfinishedChecks(interrupted bool) {
	why := "no probe runs"
	if interrupted {
		why = "interrupted"
	}
	for _, c := range slices.Clone(r.report.Checks) {
		if (c.State == Waiting || c.State == Running) && c.Name != CheckCleanup {
			r.setState(c.Name, Skipped, "%s", why)
		}
	}
}

// setState updates the state and the detail of a check, and reports the progress. It ignores a check that is not part of
// the run.
func (r *run) setState(name string, state State, format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := Check{Name: name, State: state, Detail: text.Message(fmt.Sprintf(format, args...))}
	at := slices.IndexFunc(r.report.Checks, func(c Check) bool { return c.Name == name })
	if at < 0 || r.report.Checks[at] == now {
		return
	}
	r.report.Checks[at] = now
	if r.Progress != nil {
		r.Progress(slices.Clone(r.report.Checks))
	}
}

func (r *run) addNote(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.Notes = appendNew(r.report.Notes, text.Message(fmt.Sprintf(format, args...)))
}

// pollUntil calls done until it returns true, and reports whether that happened within the timeout. The pause between
// two calls grows with the number of nodes, because done lists more objects in a larger cluster.
func (r *run) pollUntil(ctx context.Context, timeout time.Duration, done func(context.Context) bool) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for ctx.Err() == nil {
		if done(ctx) {
			return true
		}
		sleep(ctx, 400*time.Millisecond+time.Duration(len(r.observed.nodes))*5*time.Millisecond)
	}
	return false
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// maxParallelRequests bounds the concurrent calls of forEachParallel.
const maxParallelRequests = 16

// forEachParallel calls do for all items, several at a time.
func forEachParallel[T any](all []T, do func(T)) {
	var running sync.WaitGroup
	slots := make(chan struct{}, maxParallelRequests)
	for _, one := range all {
		slots <- struct{}{}
		running.Go(func() {
			do(one)
			<-slots
		})
	}
	running.Wait()
}
