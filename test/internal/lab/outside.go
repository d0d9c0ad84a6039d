//go:build linux

package lab

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/reexec"
	"underlay/test/internal/tenant"
)

// outsideTask is that of a computer somewhere outside of the tenant network.
const outsideTask = "outside"

// The computer outside and the router's interface towards it, which stand for the
// world and the external network.
var (
	outsideAddress = netip.MustParsePrefix("198.51.100.2/30")
	doorAddress    = netip.MustParsePrefix("198.51.100.1/30")
)

// OutsideAddress is that of the computer outside, with the length of its network.
func (l *Lab) OutsideAddress() netip.Prefix {
	if l.opts.MovesPackets() {
		return outsideOfCloud
	}
	return outsideAddress
}

const doorName = "outside"

// balancing is what a lab with load balancers has more. Where the cloud moves packets,
// its outside and its security groups are always there.
type balancing struct {
	externalID string        // the external network
	groupID    string        // the security group of the nodes
	outside    *kube.Process // nil where the cloud has one
	amphorae   *kube.Process // nil where the cloud's load balancers serve
}

// CanBalance reports whether the cloud of the lab has Octavia.
func (o Options) CanBalance() bool { return o.Account == nil || o.HasOctavia }

// Probe is the program of the pods, for use outside of them.
func (o Options) Probe() string { return filepath.Join(o.Dir, "probe") }

// openDoor gives the router its gateway, and makes the nodes' security group: they
// let each other in, and those who run the cluster.
func (l *Lab) openDoor(ctx context.Context) error {
	if !l.opts.Balancers && !l.opts.MovesPackets() {
		return nil
	}
	if l.opts.Balancers && !l.Cloud.Has(tenant.Balancing) {
		return errors.New("the cloud has no Octavia")
	}
	if l.opts.Balancers && l.opts.OnAgents() {
		return errors.New("no load balancer serves on a cloud with Neutron's agents")
	}
	others := apiAddress.Masked()
	if l.opts.MovesPackets() {
		others = ClusterCIDR // those who run the cluster are among the members
	}
	l.balancing = &balancing{}
	var errDoor, errGroup error
	l.balancing.externalID, errDoor = l.Cloud.OpenDoor(ctx, l.Network)
	l.balancing.groupID, errGroup = l.Cloud.MakeGroup(ctx, "kubernetes-nodes", others.String())
	return errors.Join(errDoor, errGroup)
}

// startBalancing starts the computer outside and the one who makes amphorae.
func (l *Lab) startBalancing(ctx context.Context) error {
	if l.balancing == nil || l.opts.MovesPackets() {
		return nil
	}
	var err error
	l.balancing.outside, err = reexec.Start(ctx, reexec.Child{
		Task: outsideTask, Name: outsideTask, Dir: l.path(outsideTask), Spec: struct{}{}, Namespaces: syscall.CLONE_NEWNET,
	})
	if err != nil {
		return err
	}
	pid := strconv.Itoa(l.balancing.outside.PID())
	if err := os.WriteFile(filepath.Join(l.path(outsideTask), MachinePID), []byte(pid), 0o644); err != nil {
		return err
	}
	account := l.Account
	if l.opts.Account == nil { // the simulated cloud is here
		account.AuthURL = l.loopbackURL
	}
	l.balancing.amphorae, err = reexec.Start(ctx, reexec.Child{
		Task: amphoraeTask, Name: amphoraeTask, Dir: l.path("log"),
		Spec: amphoraeSpec{Account: account, Network: l.Network, RouterPID: l.router.PID(), Dir: l.path("log")},
	})
	return errors.Join(err, cableOutside(ctx, l.router.PID(), l.balancing.outside.PID()))
}

// externalSubnet has the floating IPs.
const externalSubnet = "203.0.113.0/24"

// RouteToFloatingIPs lets this process reach load balancers.
func (l *Lab) RouteToFloatingIPs(ctx context.Context) error {
	if l.opts.MovesPackets() {
		return nil // its default route leads there
	}
	return batch(ctx, 0, "route add "+externalSubnet+" via "+uplink.Addr().String())
}

// cableOutside connects the router with the world.
func cableOutside(ctx context.Context, router, outside int) error {
	err := batch(ctx, router,
		fmt.Sprintf("link add %s type veth peer name eth0 netns %d", doorName, outside),
		"addr add "+doorAddress.String()+" dev "+doorName,
		"link set "+doorName+" up",
	)
	if err != nil {
		return err
	}
	return batch(ctx, outside,
		"link set lo up",
		"addr add "+outsideAddress.String()+" dev eth0",
		"link set eth0 up",
		"route add default via "+doorAddress.Addr().String(),
	)
}

// stay is all that the computer outside does.
func stay(ctx context.Context, _ []byte) error {
	<-ctx.Done()
	return nil
}

// Outside runs the probe's program on the computer outside.
func (l *Lab) Outside(ctx context.Context, args ...string) (string, error) {
	namespace, err := l.OutsideNamespace()
	if err != nil {
		return "", err
	}
	out, err := exec.CommandContext(ctx, "nsenter", append([]string{"--net=" + namespace, "--", l.opts.Probe()}, args...)...).CombinedOutput()
	if err != nil {
		return string(out), fmt.Errorf("outside: %v: %w: %s", args, err, out)
	}
	return string(out), nil
}

// Unanswered reports whether an error of Outside says that "get" asked and got no answer.
func Unanswered(err error) bool {
	const exitUnanswered = 3 // of test/internal/probe
	var exit *exec.ExitError
	return errors.As(err, &exit) && exit.ExitCode() == exitUnanswered
}

// ServeOutside has the computer outside answer as pods do, until stop is called.
func (l *Lab) ServeOutside(ctx context.Context) (stop func(), err error) {
	namespace, err := l.OutsideNamespace()
	if err != nil {
		return nil, err
	}
	server, err := kube.StartProcess(ctx, kube.ProcessSpec{
		Name: "outside-server", Path: "nsenter", Args: []string{"--net=" + namespace, "--", l.opts.Probe(), "serve"},
		LogFile: filepath.Join(l.path("log"), "outside-server.log"),
	})
	if err != nil {
		return nil, err
	}
	return server.Kill, nil
}

// OutsideNamespace is the file of the network namespace of the computer outside.
func (l *Lab) OutsideNamespace() (string, error) {
	if l.opts.MovesPackets() {
		return l.opts.namespaceOf(outsideTask)
	}
	return "/proc/" + strconv.Itoa(l.balancing.outside.PID()) + "/ns/net", nil
}

// joinGroup puts a server's port into the nodes' security group alone.
func (l *Lab) joinGroup(ctx context.Context, server tenant.Server) error {
	if l.balancing == nil {
		return nil
	}
	return l.Cloud.SetGroups(ctx, server.Port.ID, l.balancing.groupID)
}

// CloudConf is what the controller manager is told of the cloud.
func (l *Lab) CloudConf() string {
	conf := l.Account.CloudConf(l.Network.RouterID)
	if l.opts.Balancers {
		conf += fmt.Sprintf("\n[LoadBalancer]\nmanage-security-groups=true\nfloating-network-id=%s\n", l.balancing.externalID)
	}
	if l.opts.Balancers && l.opts.OnOVN() && !l.opts.RealAmphorae {
		conf += "lb-provider=ovn\n"
	}
	return conf
}

// stopBalancing ends what startBalancing started, and removes what Services have
// left when nobody deleted them.
func (l *Lab) stopBalancing(ctx context.Context) error {
	if l.balancing == nil {
		return nil
	}
	for _, process := range []*kube.Process{l.balancing.amphorae, l.balancing.outside} {
		if process != nil {
			process.Kill()
		}
	}
	floating, err := l.Cloud.FloatingIPs(ctx, l.Network.RouterID)
	problems := []error{err}
	for _, ip := range floating {
		problems = append(problems, l.Cloud.DeleteFloatingIP(ctx, ip.ID))
	}
	if l.Cloud.Has(tenant.Balancing) {
		problems = append(problems, l.Cloud.RemoveBalancers(ctx, l.Network.ID))
	}
	return errors.Join(problems...)
}

// managedPrefix begins the names of the security groups that Services have.
const managedPrefix = "lb-sg-"

// closeGroups removes the nodes' group and those of Services that nodes had.
func (l *Lab) closeGroups(ctx context.Context, ofNodes []string) error {
	if l.balancing == nil {
		return nil
	}
	groups, err := l.Cloud.Groups(ctx)
	problems := []error{err}
	for _, group := range groups {
		for _, id := range ofNodes {
			if group.ID == id && strings.HasPrefix(group.Name, managedPrefix) {
				problems = append(problems, l.Cloud.DeleteGroup(ctx, id))
			}
		}
	}
	if l.balancing.groupID != "" {
		problems = append(problems, l.Cloud.DeleteGroup(ctx, l.balancing.groupID))
	}
	l.balancing = nil
	return errors.Join(problems...)
}

// nodeGroups are the security groups that the nodes' ports have now.
func (l *Lab) nodeGroups(ctx context.Context) ([]string, error) {
	if l.balancing == nil {
		return nil, nil
	}
	ports, err := l.Cloud.Ports(ctx, l.Network.ID)
	var all []string
	for _, port := range ports {
		all = append(all, port.Groups...)
	}
	return all, err
}
