// Package explain implements `underlay explain`. It finds the object that the user names, checks it with package
// cli/explain, and prints the result.
package explain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"underlay/cli/connect"
	"underlay/cli/explain"
	"underlay/cli/report"
	"underlay/cli/snapshot"
	"underlay/internal/lists"
)

// ExitBroken is the exit code with Options.ExitCode when something is broken or degraded.
const ExitBroken = 2

// overviewIdleTimeout is how long the check of a whole cluster waits without any API response before it gives up. It
// applies only if Options.Timeout is 0.
const overviewIdleTimeout = 2 * time.Minute

// Options are the flags of the command.
type Options struct {
	Target connect.Options
	JSON   bool
	// Timeout bounds all reads. With 0, the check of a whole cluster continues as long as the APIs respond, because the
	// client's rate limit makes its duration grow with the number of pools.
	Timeout  time.Duration
	ExitCode bool
	// Resolve and Dial are passed to explain.Reader.
	Resolve func(ctx context.Context, host string) ([]netip.Addr, error)
	Dial    func(ctx context.Context, network, address string) (net.Conn, error)
}

// Explain checks the object that the arguments name and prints the result. Without arguments, it prints all problems of
// the cluster.
func Explain(ctx context.Context, out io.Writer, args []string, o Options) error {
	asked, err := parseTarget(args)
	if err != nil {
		return err
	}
	cluster, err := o.Target.Open(ctx)
	if err != nil {
		return o.explainWithoutCloud(ctx, out, err)
	}
	reader := cluster.Reader()
	reader.Resolve, reader.Dial = o.Resolve, o.Dial
	if len(args) == 0 {
		return o.explainCluster(ctx, out, cluster, reader)
	}
	ctx, cancel := o.withTimeout(ctx)
	defer cancel()
	ctx, reads := snapshot.WithRecorder(ctx)
	cluster.SettleRoutes(ctx, reader)
	anywhere := asked.namespace == "" && o.Target.Namespace == ""
	asked.namespace = cmp.Or(asked.namespace, cluster.Namespace)
	chains, err := asked.follow(ctx, reader)
	if asked.meansOtherKind(err) {
		if o.Target.Namespace != "" {
			return unsupportedKind(asked.namespace)
		}
		return errors.Join(unsupportedKind(asked.namespace), fmt.Errorf("if %s is a namespace: %w", asked.namespace, err))
	}
	if errors.Is(err, explain.ErrNoObject) && anywhere {
		return errors.Join(err, suggestNamespace(ctx, reader.Kubernetes, asked))
	}
	if err != nil {
		return withUnread(ctx, reads, err)
	}
	return o.printChains(out, chains, unreadAPIs(ctx, reads, chains[0].Hops))
}

// explainWithoutCloud handles a failure to connect to the cloud. If Underlay's pods cannot start, it prints why. It
// always returns an error.
func (o *Options) explainWithoutCloud(ctx context.Context, out io.Writer, unopened error) error {
	failures := o.Target.StartupFailures(ctx, unopened)
	if len(failures) == 0 {
		return unopened
	}
	for _, finding := range failures {
		o.Target.SuggestAll(finding.Fix)
	}
	if o.JSON {
		overview := explain.Overview{Kind: explain.KindCluster, Checked: map[string]int{}, Findings: failures}
		return errors.Join(report.WriteJSON(out, overview), connect.CloudNotChecked(unopened))
	}
	ShowStartupFailures(out, report.NarrowPage(out), lists.Map(failures, printable))
	return connect.CloudNotChecked(unopened)
}

// withTimeout returns the context for the reads. It ends a little before o.Timeout, to leave time for evaluating and
// printing.
func (o *Options) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, o.Timeout*19/20)
}

// printChains prints the first chain. If other objects have the same address, it prints one line for each of them to
// standard error.
func (o *Options) printChains(out io.Writer, chains []*explain.Chain, unread []snapshot.Unread) error {
	chain, stderr := chains[0], o.Target.Remarks()
	for _, other := range chains[1:] {
		report.NarrowPage(stderr).Hang(stderr, "", "Another resource has the same address. "+headline(other, unread))
	}
	for _, hop := range chain.Hops {
		o.Target.SuggestAll(hop.Fix)
	}
	if !o.JSON {
		showChain(out, report.NarrowPage(out), chain, unread, o.Target)
	} else if err := report.WriteJSON(out, chain); err != nil {
		return err
	}
	return o.exit(chain.Broken != "", len(chain.Unread()) > 0)
}

func (o *Options) explainCluster(ctx context.Context, out io.Writer, cluster *connect.Cluster, reader *explain.Reader) error {
	ctx, reads := snapshot.WithRecorder(ctx)
	overview, err := o.readOverview(ctx, cluster, reader)
	if err != nil {
		return withUnread(ctx, reads, err)
	}
	for _, finding := range overview.Findings {
		o.Target.SuggestAll(finding.Fix)
	}
	if !o.JSON {
		showOverview(out, report.NarrowPage(out), overview, unreadAPIs(ctx, reads, lists.Map(overview.Findings, hopOf)), o.Target)
	} else if err := report.WriteJSON(out, overview); err != nil {
		return err
	}
	return o.exit(overview.Has(explain.Broken, explain.Degraded), overview.Has(explain.Unknown))
}

func (o *Options) readOverview(ctx context.Context, cluster *connect.Cluster, reader *explain.Reader) (overview *explain.Overview, err error) {
	stderr := o.Target.Remarks()
	defer connect.ShowProgress(stderr, reader)()
	read := func(ctx context.Context) (err error) {
		cluster.SettleRoutes(ctx, reader)
		overview, err = reader.Namespace(ctx, o.Target.Namespace)
		return err
	}
	if o.Timeout == 0 {
		err = connect.NewWaiter(cluster, overviewIdleTimeout, stderr).Run(ctx, read)
		return overview, err
	}
	ctx, cancel := o.withTimeout(ctx)
	defer cancel()
	err = read(ctx)
	return overview, err
}

// exit returns the exit code as an error without a message, because the result has already been printed.
func (o *Options) exit(broken, unread bool) error {
	switch {
	case broken && o.ExitCode:
		return &report.ExitError{Code: ExitBroken}
	case unread:
		return &report.ExitError{Code: 1}
	}
	return nil
}

// suggestNamespace returns an error that lists the objects with the same name in other namespaces, or nil if there are
// none. If the user gave no kind, it looks for Services.
func suggestNamespace(ctx context.Context, client kubernetes.Interface, asked target) error {
	var others []string
	for _, object := range List(ctx, client, cmp.Or(asked.kind, KindService), metav1.NamespaceAll, metav1.ListOptions{FieldSelector: "metadata.name=" + asked.name}) {
		if object.GetName() == asked.name {
			others = append(others, object.GetNamespace()+"/"+asked.name)
		}
	}
	if len(others) == 0 {
		return nil
	}
	slices.Sort(others)
	return fmt.Errorf("found in another namespace: %s", strings.Join(others, ", "))
}
