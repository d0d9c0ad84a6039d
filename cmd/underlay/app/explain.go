package app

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

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"underlay/internal/tool/connect"
	"underlay/internal/tool/report"
	"underlay/pkg/explain"
	"underlay/pkg/migration"
)

// exitBroken is the exit code of `underlay explain --exit-code` when something is broken or degraded.
const exitBroken = 2

// overviewTimeout is the default of --timeout for a whole cluster.
const overviewTimeout = 2 * time.Minute

// explainOptions are the flags of `underlay explain`.
type explainOptions struct {
	clusterOptions
	timeout  time.Duration
	exitCode bool
	// resolve and dial override how a Service is resolved and contacted. If nil, the system defaults apply.
	resolve func(ctx context.Context, host string) ([]netip.Addr, error)
	dial    func(ctx context.Context, network, address string) (net.Conn, error)
}

const explainHelp = `Follows the path from the outside to the inside, and shows each hop with its
state and the evidence. Below are the cause of each fault, and the fix as
commands. Without a name it lists all that is broken in the cluster, or with -n
in a namespace: each cause once, and the worst first.

  Service  address, router, VIP port, load balancer, listeners, pools, members,
           nodes, security groups, NodePorts, kube-proxy, node to pod,
           NetworkPolicy, pods, plan, controller manager
  Node     kubelet, server, addresses, port, router, route, address pairs,
           security groups, NetworkUnavailable, quota, controller manager
  PVC, PV  class, topology, volume, attachment, server, VolumeAttachment, mount

Names are written as for kubectl: "service web -n shop", "svc/web",
"service shop/web", "no/worker-3", "pvc/data-0", "pv/NAME". Without a kind it
is the Service of that name, else the node, the claim or the volume. An address
or a DNS name stands for the Service or node that has it.

The command only reads, and sends no test packets: "underlay verify" does. It
connects to the Service's address only if the load balancer terminates TLS, to
read the certificate. With the permissions of status it checks what it can.

A hop is "ok", "waiting" (an operation is in progress), "degraded" (partly
broken), "broken", "affected" (it fails because of another hop), "unknown" (it
could not be read), or "none" (there is nothing that can be checked). With
--output json, "broken" is the hop to repair, "" if there is none; "unchecked"
lists the hops that may lose packets unseen; and each hop has "hop", "state",
"evidence", "cause" and "fix", a list of shell lines.

Exit code: 0 everything could be read; 1 something could not be read; with
--exit-code, 2 something is broken or degraded.`

// NewExplainCommand returns `underlay explain`.
func NewExplainCommand() *cobra.Command {
	o := &explainOptions{}
	cmd := &cobra.Command{
		Use:   "explain [[service|node|pvc|pv] NAME | ADDRESS]",
		Short: "Show which hop on the way to a Service, a node or a volume is broken, with cause and fix",
		Long:  explainHelp,
		Example: `  underlay explain
  underlay explain web -n shop
  underlay explain node worker-3
  underlay explain 203.0.113.3 --exit-code`,
		Args: cobra.MaximumNArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 && !cmd.Flags().Changed("timeout") {
				o.timeout = overviewTimeout
			}
			return o.explain(withoutLogs(cmd.Context()), cmd.OutOrStdout(), args)
		},
	}
	o.flags(cmd)
	cmd.Flags().DurationVar(&o.timeout, "timeout", 3*time.Second, "How long to wait for responses. Hops that are not read by then are unknown. For a whole cluster the default is 2m.")
	cmd.Flags().BoolVar(&o.exitCode, "exit-code", false, "Exit with 2 if something is broken or degraded.")
	return cmd
}

func (o *explainOptions) explain(ctx context.Context, out io.Writer, args []string) error {
	asked, err := parseTarget(args)
	if err = errors.Join(err, checkFormat(o.output)); err != nil {
		return err
	}
	s, err := o.open(ctx)
	if err != nil {
		return err
	}
	reader := newReader(s)
	reader.Resolve, reader.Dial = o.resolve, o.dial
	// Reserve part of the time for evaluating and printing.
	ctx, cancel := context.WithTimeout(ctx, o.timeout*19/20)
	defer cancel()
	if s.Setup.RoutesUnknown() {
		reader.Config.Route.Present = reader.SeesPodRoutes(ctx)
	}
	if len(args) == 0 {
		return o.explainCluster(ctx, out, reader)
	}
	elsewhere := asked.namespace == "" && o.namespace == ""
	asked.namespace = cmp.Or(asked.namespace, s.Namespace)
	chains, err := asked.follow(ctx, reader)
	if errors.Is(err, explain.ErrNoObject) && elsewhere {
		return errors.Join(err, suggestNamespace(ctx, reader.Kubernetes, asked.name))
	}
	if err != nil {
		return err
	}
	chain := chains[0]
	for _, other := range chains[1:] {
		_, stderr := o.streams()
		report.NarrowPage(stderr).Hang(stderr, "", "At the same address, "+headline(other))
	}
	for _, hop := range chain.Hops {
		o.target().SuggestAll(hop.Fix)
	}
	if o.output != "json" {
		showChain(out, report.NarrowPage(out), chain)
	} else if err := report.WriteJSON(out, chain); err != nil {
		return err
	}
	return o.exit(chain.Broken != "", len(chain.Unread()) > 0)
}

func (o *explainOptions) explainCluster(ctx context.Context, out io.Writer, reader *explain.Reader) error {
	if _, stderr := o.streams(); report.NewPage(stderr).Width > 0 { // a terminal
		report.Line(stderr, "Checking all nodes, load balancers and claims...")
	}
	overview, err := reader.Namespace(ctx, o.namespace)
	if err != nil {
		return err
	}
	for _, finding := range overview.Findings {
		o.target().SuggestAll(finding.Fix)
	}
	if o.output != "json" {
		showOverview(out, report.NarrowPage(out), overview, o.namespace)
	} else if err := report.WriteJSON(out, overview); err != nil {
		return err
	}
	return o.exit(overview.Has(explain.Broken, explain.Degraded), overview.Has(explain.Unknown))
}

// exit returns the exit code as an error without a text: the output has said it all.
func (o *explainOptions) exit(broken, unread bool) error {
	switch {
	case broken && o.exitCode:
		return &ExitError{Code: exitBroken}
	case unread:
		return &ExitError{Code: 1}
	}
	return nil
}

// newReader returns the reader for a cluster, with the names and flags that its programs run with.
func newReader(s *connect.Cluster) *explain.Reader {
	setup, conf := s.Setup, *s.Config
	r := &explain.Reader{
		Kubernetes: s.Kubernetes, Cloud: s.Cloud, Volumes: s.Storage, Config: &conf, ConfigAssumed: setup.Cloud.Assumed != "",
		ClusterName: setup.ClusterName, ClusterCIDRs: setup.ClusterCIDRs, ServicesOff: setup.ServicesOff,
	}
	for _, running := range []*migration.Running{setup.Manager, setup.Driver, setup.NodeDriver} {
		if running != nil {
			r.Workloads = append(r.Workloads, running.Workload)
		}
	}
	if m := setup.Manager; m != nil {
		r.Lease = m.Lease()
		r.NoElection = r.Lease == nil
	}
	conf.Route.Present = setup.ExpectsRoutes()
	return r
}

// suggestNamespace names the Services of that name in other namespaces; nil if there are none.
func suggestNamespace(ctx context.Context, client kubernetes.Interface, name string) error {
	found, err := client.CoreV1().Services(metav1.NamespaceAll).List(ctx, metav1.ListOptions{FieldSelector: "metadata.name=" + name})
	if err != nil {
		return nil //nolint:nilerr // it is only a suggestion
	}
	var others []string
	for i := range found.Items {
		if found.Items[i].Name == name {
			others = append(others, found.Items[i].Namespace+"/"+name)
		}
	}
	if len(others) == 0 {
		return nil
	}
	slices.Sort(others)
	return fmt.Errorf("found in another namespace: %s", strings.Join(others, ", "))
}
