package app

import (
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

	"underlay/pkg/explain"
)

// explainOptions are the flags of `underlay explain`.
type explainOptions struct {
	clusterOptions
	timeout time.Duration
	// resolve and dial override how a Service is resolved and contacted. If nil, the system defaults apply.
	resolve func(ctx context.Context, host string) ([]netip.Addr, error)
	dial    func(ctx context.Context, network, address string) (net.Conn, error)
}

// NewExplainCommand returns `underlay explain`.
func NewExplainCommand() *cobra.Command {
	o := &explainOptions{}
	cmd := &cobra.Command{
		Use:   "explain [service|node|pvc] NAME",
		Short: "Show which hop on the way to a Service, a node or a volume is broken, with cause and fix",
		Long: `Follows the path from the outside to the inside, and shows each hop with its state
and the evidence. Below are the cause of the first broken hop, and the fix as commands.

  Service  address, VIP port, load balancer, listeners, pools, members, security groups,
           NodePorts, kube-proxy, pods
  Node     kubelet, server, addresses, port, route, address pairs, NetworkUnavailable, quota
  PVC      class, topology, volume, attachment, server, VolumeAttachment, mount

Names are written as for kubectl: "service web -n shop", "svc/web", "service shop/web",
"no/worker-3", "pvc/data-0". Without a kind it is the Service of that name, else the
node, else the claim.

The command is read-only and needs no more permissions than status. A hop that it cannot
read is "unknown"; the others are still checked. NodePorts and kube-proxy are checked
with data from Kubernetes and Octavia. The command connects to the Service's address
only if the load balancer terminates TLS, to read the certificate.

A hop is "ok", "waiting" (an operation is in progress), "degraded" (partly broken),
"broken", "affected" (it fails because of another hop), "unknown", or "none" (there is
nothing to check). With --output json, "broken" is the hop to repair, "" if there is none,
and each hop has "hop", "state", "evidence", "cause" and "fix", a list of shell lines.

Exit code: 0 everything could be read; 1 something could not be read.`,
		Example: `  underlay explain service shop/web --cloud-config cloud.conf
  underlay explain node worker-3 --cloud-config cloud.conf
  underlay explain pvc data-0 -n shop --cloud-config cloud.conf`,
		Args: cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			return o.explain(withoutLogs(cmd.Context()), cmd.OutOrStdout(), args)
		},
	}
	o.flags(cmd)
	cmd.Flags().DurationVar(&o.timeout, "timeout", 3*time.Second, "How long to wait for responses. Hops that are not read by then are unknown.")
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
	reader := o.reader(s)
	if asked.namespace == "" {
		asked.namespace = o.namespace
	}
	elsewhere := asked.namespace == ""
	if elsewhere {
		asked.namespace = s.namespace
	}
	// Reserve part of the time for evaluating and printing.
	ctx, cancel := context.WithTimeout(ctx, o.timeout*19/20)
	defer cancel()
	chain, err := asked.follow(ctx, reader)
	if errors.Is(err, explain.ErrNoObject) && elsewhere {
		return errors.Join(err, suggestNamespace(ctx, reader.Kubernetes, asked.name))
	}
	if err != nil {
		return err
	}
	o.addFlags(chain)
	if o.output == "json" {
		err = writeIndented(out, chain)
	} else {
		showChain(out, newPage(out), chain)
	}
	if err == nil && len(chain.Unread()) > 0 {
		return &ExitError{Code: 1} // the hops say what could not be read
	}
	return err
}

func (o *explainOptions) reader(s *clusterState) *explain.Reader {
	return &explain.Reader{
		Kubernetes: s.kubernetes, Cloud: s.cloud, Volumes: s.storage, Config: s.config, ClusterName: s.setup.ClusterName,
		Resolve: o.resolve, Dial: o.dial,
	}
}

// addFlags completes the commands that explain another object, so that they can be pasted.
func (o *explainOptions) addFlags(chain *explain.Chain) {
	flags := o.repeatFlags()
	for _, hop := range chain.Hops {
		for i, text := range hop.Fix {
			if strings.HasPrefix(text, "underlay explain ") {
				hop.Fix[i] = text + flags
			}
		}
	}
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
