package instances

import (
	"context"
	"fmt"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	cloudprovider "k8s.io/cloud-provider"
	"k8s.io/klog/v2"

	"underlay/internal/nodestate"
	"underlay/internal/sharedread"
	"underlay/internal/telemetry"
	"underlay/pkg/config"
)

// DefaultBrakePercent is the default of --node-deletion-brake, in percent.
const DefaultBrakePercent = 25

// Options are the settings of an Instances. The zero value is valid.
type Options struct {
	Networking config.Networking
	// Region is the region that this process serves. It may be "" if the cloud has only one. Nodes whose provider ID
	// names another region are ignored.
	Region string
	// RegionalProviderID gives new Nodes the provider ID openstack://REGION/UUID instead of openstack:///UUID
	// (OS_CCM_REGIONAL=true). Both forms are always accepted.
	RegionalProviderID bool
	// BrakePercent is the limit of the deletion brake: while the servers of more than this percentage of the Nodes are
	// missing, no Node is deleted. Zero disables the brake.
	BrakePercent int
	// MonitorPeriod is the period of the node lifecycle controller (--node-monitor-period, 5 s by default). A server
	// counts as deleted only after two 404 responses that are about one period apart, and at least 4 s.
	MonitorPeriod time.Duration
	// FailoverGracePeriod is how long the server of a NotReady Node must be shut off before the Node is put out of
	// service. Zero disables failover.
	FailoverGracePeriod time.Duration
}

// Writer updates Nodes. Each method makes one call and fails if the Node was recreated.
type Writer interface {
	// SetTaints replaces all taints of the Node. It fails with a Conflict when
	// the Node has changed since it was read.
	SetTaints(ctx context.Context, node *v1.Node, taints []v1.Taint) error
	// SetLabels sets the given labels on the Node, and leaves its other labels unchanged. An empty value removes a label.
	SetLabels(ctx context.Context, node *v1.Node, labels map[string]string) error
}

// Instances implements cloudprovider.InstancesV2 for the node controllers of k8s.io/cloud-provider. It is safe for
// concurrent use.
type Instances struct {
	Options
	cloud           Cloud
	nodes           func() []*v1.Node
	writer          Writer
	addressSelector addressSelector
	// servers and ports cache the indexed server list and port list. All Nodes share them.
	servers  *sharedread.Value[*serverIndex]
	ports    *sharedread.Value[*portIndex]
	events   *telemetry.DedupRecorder
	failover *failover

	mu sync.Mutex
	// matchedServers has, for each Node without a provider ID, the ID of the server that it was last matched with. This
	// map and the following ones are keyed by nodeKey, unless their comment says otherwise.
	matchedServers map[string]string
	// zones has the zone of each Node's server at the time when the Node's labels were last up to date.
	zones map[string]string
	// notFound has the times of the current run of consecutive 404 responses for each Node's server.
	notFound map[string]notFoundStreak
	// unmanaged has the Nodes that were already logged as not managed by this process.
	unmanaged map[string]bool
	// subports has the trunk subports that each Node's server had when its ports were last seen.
	subports map[string][]nic
	// lookups caches the results of server lookups, keyed by server ID.
	lookups map[string]serverLookup
	burst   lookupBurst
	// lastListDuration is how long the last list of servers took, and lastListLength how many servers it had.
	lastListDuration time.Duration
	lastListLength   int
	// lastReadable is when the project was last confirmed to be readable.
	lastReadable time.Time
	lastCount    serverCount
	lastPrune    time.Time
	// portsDenied is true while Neutron refuses to list ports.
	portsDenied bool
}

var _ cloudprovider.InstancesV2 = (*Instances)(nil)

// New returns an Instances. It makes no API call. nodes returns the cluster's Nodes from an informer's cache, and this
// package does not modify them.
func New(cloud Cloud, nodes func() []*v1.Node, writer Writer, events telemetry.Recorder, opts Options) *Instances {
	registerMetrics()
	i := &Instances{
		Options:         opts,
		cloud:           cloud,
		nodes:           nodes,
		writer:          writer,
		addressSelector: newAddressSelector(opts.Networking),
		events:          telemetry.NewDedupRecorder(events, telemetry.EventLifetime/2), // repeats an event before it expires
		matchedServers:  map[string]string{},
		zones:           map[string]string{},
		notFound:        map[string]notFoundStreak{},
		unmanaged:       map[string]bool{},
		subports:        map[string][]nic{},
		lookups:         map[string]serverLookup{},
	}
	i.servers = sharedread.New(i.readServers)
	i.ports = sharedread.New(i.readPorts)
	i.failover = &failover{
		gracePeriod: opts.FailoverGracePeriod, processStarted: time.Now(), timers: map[string]graceTimer{},
		cloud: cloud, servers: i.servers, nodes: i.managedNodes, writer: writer, recordEvent: i.recordEvent,
	}
	return i
}

// InstanceExists returns false only if the Node's server is proven to be deleted and the deletion brake allows the
// Node's deletion (see existence.go). A Node with volumes is reported as existing until the volumes are detached, for
// at most two minutes (see outofservice.go). Nodes that this process does not manage, and Nodes whose server was never
// identified, are always reported as existing.
func (i *Instances) InstanceExists(ctx context.Context, node *v1.Node) (bool, error) {
	i.forgetDeletedNodes()
	if err := i.checkManaged(node); err != nil {
		i.logUnmanaged(ctx, node, err)
		return true, nil
	}
	if awaitingDetach(node) {
		return true, nil
	}
	ids, err := i.candidateIDs(ctx, node)
	if err != nil {
		return true, fmt.Errorf("find the server of node %s: %w", node.Name, err)
	}
	if len(ids) == 0 {
		return true, nil
	}
	deleted, err := i.isServerDeleted(ctx, node, ids)
	if err != nil {
		return true, fmt.Errorf("look for the server of node %s: %w", node.Name, err)
	}
	if !deleted {
		return true, nil
	}
	mayDeleteNode, err := i.releaseVolumes(ctx, node)
	if err != nil || !mayDeleteNode {
		return true, err
	}
	meters.gone.Inc()
	return false, nil
}

// InstanceShutdown reports whether the Node's server is stopped, as nodestate.ServerStopped defines it. It reuses the
// API call of InstanceExists, and starts a failover if the server has been off for long enough. If the kubelet runs on
// a server other than the one in the provider ID, that server must be stopped too.
func (i *Instances) InstanceShutdown(ctx context.Context, node *v1.Node) (bool, error) {
	if err := i.checkManaged(node); err != nil {
		i.logUnmanaged(ctx, node, err)
		return false, nil
	}
	if awaitingDetach(node) {
		return false, nil // the server is deleted, or was already reported as shut down
	}
	ids, err := i.candidateIDs(ctx, node)
	if err != nil {
		return false, fmt.Errorf("find the server of node %s: %w", node.Name, err)
	}
	if len(ids) == 0 {
		return false, nil
	}
	lookup, err := i.lookUpFirstExisting(ctx, ids)
	if err != nil {
		return false, fmt.Errorf("read the status of node %s's server: %w", node.Name, err)
	}
	sameMachine := !systemUUIDDiffers(node, ids)
	if sameMachine {
		if err := i.failover.observe(ctx, node, lookup.server); err != nil {
			klog.FromContext(ctx).Error(err, "Cannot fail over from a shut-off server; will retry", "node", node.Name)
		}
	}
	mayBeRunning := lookup.server != nil && !nodestate.ServerStopped(lookup.server.Status)
	if lookup.heldByBrake != nil || mayBeRunning {
		return false, nil
	}
	if sameMachine {
		return lookup.server != nil, nil
	}
	listed, err := i.servers.Get(ctx, listCacheTTL)
	if err != nil {
		return false, fmt.Errorf("look for the server that runs node %s: %w", node.Name, err)
	}
	if running := listed.bySystemUUID(node); running != nil {
		return nodestate.ServerStopped(running.Status), nil
	}
	return lookup.server != nil, nil
}

// logUnmanaged logs why this process does not manage a Node, and counts the Node in a metric. It does so once for each
// Node.
func (i *Instances) logUnmanaged(ctx context.Context, node *v1.Node, reason error) {
	i.mu.Lock()
	logged := i.unmanaged[nodeKey(node)]
	i.unmanaged[nodeKey(node)] = true
	i.mu.Unlock()
	if !logged {
		meters.unmanaged.Inc()
		klog.FromContext(ctx).Info("Ignoring a node that this cloud provider does not manage", "node", node.Name, "reason", reason.Error())
	}
}

// recordEvent records an event about a Node and logs it. While the cause persists, the event is repeated only every
// half hour.
func (i *Instances) recordEvent(ctx context.Context, node *v1.Node, e event, format string, args ...any) {
	message := fmt.Sprintf(format, args...)
	if i.events.Event(node, e.Event, "", message) {
		klog.FromContext(ctx).Info(message, "node", node.Name, "event", e.Reason)
	}
}

// nodeKey returns the key of a Node in this package's maps. It is the UID, so a Node that is recreated with the same
// name gets a different key.
func nodeKey(node *v1.Node) string {
	if node.UID != "" {
		return string(node.UID)
	}
	return node.Name
}
