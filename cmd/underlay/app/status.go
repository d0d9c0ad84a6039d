package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	v1 "k8s.io/api/core/v1"

	"underlay/internal/tool/connect"
	"underlay/internal/tool/report"
)

// NewStatusCommand returns `underlay status`.
func NewStatusCommand() *cobra.Command {
	o := &clusterOptions{}
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show each Service with its load balancer, each node with its route, and each volume",
		Long: `Shows the Services of type LoadBalancer with their addresses, listeners, healthy and
total members, and load balancer status in Octavia; the nodes with their pod CIDRs and
routes; and the Cinder PersistentVolumes with their volume status and the nodes they are
attached to. It also names orphans: load balancers, listeners, floating IPs, security
groups and certificates of the cluster whose Service is gone. The command is read-only.

Lines below the Services name those that are refused, those that are internal behind a
floating IP, and listeners, pools, health monitors and members that are in ERROR.

"Not serving" lists each cause once, with what it affects and a command: a disabled router,
port, load balancer, listener or pool; a floating IP or listener that is gone; a port without
healthy members; a route that another one shadows; a missing address pair. Security groups
and pods are left to underlay explain.

A member is healthy if it is not in ERROR and Octavia reports ONLINE, or NO_MONITOR when
there is no health monitor. A route is "ok" if it leads to the node, and to no other. A
volume that does not exist in Cinder is "gone". Anything that could not be read is
"unknown".

Exit code: 0 everything could be read; 1 something could not be read.`,
		Example: "  underlay status\n  underlay status --context prod -n shop",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.status(withoutLogs(cmd.Context()), cmd.OutOrStdout())
		},
	}
	o.flags(cmd)
	o.patienceFlag(cmd)
	cmd.Flags().Lookup("namespace").Usage = "Show only the Services and volumes of this namespace. Default: all."
	return cmd
}

// serviceStatus is the status of one Service.
type serviceStatus struct {
	Service   string   `json:"service"`
	Addresses []string `json:"addresses"`
	// Balancer is the ID of the load balancer, "" if there is none.
	Balancer     string   `json:"loadBalancer"`
	Provisioning string   `json:"provisioningStatus"`
	Operating    string   `json:"operatingStatus"`
	Listeners    []string `json:"listeners"`
	Healthy      int      `json:"healthyMembers"`
	Members      int      `json:"members"`
	// Failed are the parts in ERROR.
	Failed []string `json:"partsInError,omitempty"`
	// Refused is why the Service cannot have the load balancer that it names.
	Refused string `json:"refused,omitempty"`
	// FloatingIP is one on the load balancer of an internal Service. Exposed: every client can connect there.
	FloatingIP string `json:"behindFloatingIP,omitempty"`
	Exposed    bool   `json:"exposed,omitempty"`
	// Faults are why it does not serve, on all ports or on some.
	Faults []fault `json:"notServing,omitempty"`
}

// nodeStatus is the status of one pod CIDR of a node; CIDR is "" for a node without one.
type nodeStatus struct {
	Node  string `json:"node"`
	Ready bool   `json:"ready"`
	CIDR  string `json:"podCIDR"`
	// NextHop is the next hop of the route, "" without a route. OK is true if it is an address of
	// the node, and there is no Fault.
	NextHop string `json:"nextHop"`
	OK      bool   `json:"routeOK"`
	// Fault is why packets do not arrive although the route exists; Mark is its word in the table.
	Fault fault  `json:"notServing,omitzero"`
	Mark  string `json:"-"`
}

// clusterStatus is what status shows; its JSON keys are stable.
type clusterStatus struct {
	Services []serviceStatus `json:"services"`
	Nodes    []nodeStatus    `json:"nodes"`
	Volumes  []volumeStatus  `json:"volumes"`
	Orphans  []orphanStatus  `json:"orphans"`
	Outages  []outage        `json:"notServing"`
}

func (o *clusterOptions) status(ctx context.Context, out io.Writer) error {
	s, err := o.readCluster(ctx)
	if err != nil {
		return err
	}
	status, unread := o.readStatus(ctx, s)
	if o.output == "json" {
		return errors.Join(report.WriteJSON(out, status), unread)
	}
	p := report.NewPage(out)
	showServices(out, p, status.Services)
	showOrphans(out, p, status.Orphans, o.target())
	report.Line(out, "")
	showNodes(out, p, status.Nodes)
	showVolumes(out, p, status.Volumes)
	showOutages(out, p, status.Outages, o.target())
	return unread
}

// readStatus returns each part even if others could not be read, or are slow: this command is used during outages.
func (o *clusterOptions) readStatus(ctx context.Context, s *connect.Cluster) (*clusterStatus, error) {
	var status clusterStatus
	var noBalancers, noRoutes, noVolumes error
	var parts sync.WaitGroup
	w := connect.NewWaiter(s, o.patience, o.target().Remarks())
	s.NoLogin = w.Login(ctx, s.Setup.Cloud)
	parts.Go(func() {
		noBalancers = w.Run(ctx, func(ctx context.Context) error {
			var noMembers, noOrphans error
			balancers, unlisted := readBalancerState(ctx, s)
			status.Services, noMembers = o.serviceStatusesOn(ctx, s, balancers)
			status.Orphans, noOrphans = o.orphanStatuses(ctx, s, balancers)
			return errors.Join(unlisted, noMembers, noOrphans)
		})
	})
	parts.Go(func() {
		noRoutes = w.Run(ctx, func(ctx context.Context) (err error) {
			status.Nodes, err = nodeStatuses(ctx, s)
			return err
		})
	})
	noVolumes = w.Run(ctx, func(ctx context.Context) (err error) {
		status.Volumes, err = volumeStatuses(ctx, s)
		return err
	})
	parts.Wait()
	if o.namespace != "" {
		elsewhere := func(name string) bool { return !strings.HasPrefix(name, o.namespace+"/") }
		status.Services = slices.DeleteFunc(status.Services, func(one serviceStatus) bool { return elsewhere(one.Service) })
		status.Orphans = slices.DeleteFunc(status.Orphans, func(one orphanStatus) bool { return elsewhere(one.Service) })
		status.Volumes = slices.DeleteFunc(status.Volumes, func(one volumeStatus) bool { return elsewhere(one.Claim) })
	}
	status.Outages = outagesOf(status.Services, status.Nodes)
	return &status, connect.Distinct(s.Setup.Cloud, noBalancers, noRoutes, s.Setup.Volumes.Explain(noVolumes))
}

func showServices(out io.Writer, p *report.Page, all []serviceStatus) {
	if len(all) == 0 {
		report.Line(out, "No Service of type LoadBalancer.")
		return
	}
	t := &report.Table{Head: []string{"SERVICE", "ADDRESSES", "LISTENERS", "MEMBERS", "LOAD BALANCER"}}
	for _, s := range all {
		t.Add(report.Plain(s.Service), report.Plain(orDash(s.Addresses)), report.Plain(orDash(s.Listeners)), s.membersCell(), s.statusCell())
	}
	t.Write(out, p)
	for _, s := range all {
		s.showRemarks(out, p)
	}
}

// showRemarks prints what does not fit into the table.
func (s *serviceStatus) showRemarks(out io.Writer, p *report.Page) {
	lead := s.Service + ": "
	if s.Refused != "" {
		p.Hang(out, lead, s.Refused, report.InkError...)
	}
	if len(s.Failed) > 0 {
		p.Hang(out, lead, "in ERROR: "+strings.Join(s.Failed, ", "), report.InkError...)
	}
	if s.Exposed {
		p.Hang(out, lead, "internal, but can be reached from outside at "+s.FloatingIP, report.InkError...)
	} else if s.FloatingIP != "" {
		p.Hang(out, lead, "internal, behind floating IP "+s.FloatingIP+" and limited to some clients", report.InkWarning...)
	}
}

// membersCell returns "2/3", in red if no member is healthy.
func (s *serviceStatus) membersCell() report.Cell {
	text := fmt.Sprintf("%d/%d", s.Healthy, s.Members)
	switch {
	case s.Balancer == "":
		return report.Plain("-")
	case s.Operating == statusUnknown:
		return report.Cell{Text: statusUnknown, Ink: report.InkWarning}
	case s.Healthy == 0:
		return report.Cell{Text: text, Ink: report.InkError}
	case s.Healthy < s.Members:
		return report.Cell{Text: text, Ink: report.InkWarning}
	default:
		return report.Cell{Text: text, Ink: report.InkOK}
	}
}

// statusCell returns the operating status, and the provisioning status if that is not ACTIVE.
func (s *serviceStatus) statusCell() report.Cell {
	switch {
	case s.Provisioning == statusUnknown:
		return report.Cell{Text: statusUnknown, Ink: report.InkWarning}
	case s.Balancer == "" && s.Refused != "":
		return report.Cell{Text: "refused", Ink: report.InkError}
	case s.Balancer == "" && len(s.Faults) > 0:
		return report.Cell{Text: "gone", Ink: report.InkError}
	case s.Balancer == "":
		return report.Cell{Text: "none yet", Ink: report.InkWarning}
	case s.Provisioning == "ERROR":
		return report.Cell{Text: "ERROR", Ink: report.InkError}
	case s.Provisioning != "ACTIVE":
		return report.Cell{Text: s.Provisioning + ", " + s.Operating, Ink: report.InkWarning}
	case len(s.Failed) > 0:
		return report.Cell{Text: "parts in ERROR", Ink: report.InkError}
	case s.Operating == "ERROR":
		return report.Cell{Text: "members fail", Ink: report.InkError}
	case len(s.Faults) > 0:
		return report.Cell{Text: "not serving", Ink: report.InkError}
	case s.Operating == "ONLINE", s.Operating == "NO_MONITOR":
		return report.Cell{Text: s.Operating, Ink: report.InkOK}
	default:
		return report.Cell{Text: s.Operating, Ink: report.InkWarning}
	}
}

func showNodes(out io.Writer, p *report.Page, all []nodeStatus) {
	if len(all) == 0 {
		report.Line(out, "No node.")
		return
	}
	t := &report.Table{Head: []string{"NODE", "READY", "POD CIDR", "ROUTE"}}
	for _, n := range all {
		ready, cidr := report.Cell{Text: "yes", Ink: report.InkOK}, n.CIDR
		if !n.Ready {
			ready = report.Cell{Text: "no", Ink: report.InkError}
		}
		if cidr == "" {
			cidr = "-"
		}
		t.Add(report.Plain(n.Node), ready, report.Plain(cidr), n.routeCell())
	}
	t.Write(out, p)
}

func (n *nodeStatus) routeCell() report.Cell {
	switch {
	case n.CIDR == "":
		return report.Plain("-")
	case n.NextHop == statusUnknown:
		return report.Cell{Text: statusUnknown, Ink: report.InkWarning}
	case n.Mark != "":
		return report.Cell{Text: n.Mark + ", via " + n.NextHop, Ink: report.InkError}
	case n.OK:
		return report.Cell{Text: "ok, via " + n.NextHop, Ink: report.InkOK}
	case n.NextHop != "":
		return report.Cell{Text: "wrong, via " + n.NextHop, Ink: report.InkError}
	default:
		return report.Cell{Text: "none", Ink: report.InkWarning}
	}
}

func orDash(texts []string) string {
	if len(texts) == 0 {
		return "-"
	}
	return strings.Join(texts, " ")
}

// isReady reports whether the Node has the condition Ready.
func isReady(node *v1.Node) bool {
	return slices.ContainsFunc(node.Status.Conditions, func(c v1.NodeCondition) bool {
		return c.Type == v1.NodeReady && c.Status == v1.ConditionTrue
	})
}
