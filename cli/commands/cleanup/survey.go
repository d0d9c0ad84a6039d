package cleanup

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"
	"k8s.io/client-go/util/workqueue"

	"underlay/cli/leftovers"
	"underlay/cli/snapshot"
	"underlay/internal/nodestate"
	"underlay/pkg/instances"
	"underlay/pkg/openstack"
)

// parallelReads is how many pools are read at the same time.
const parallelReads = 8

// survey adds the data that shows whether a cluster still exists to a project: servers, pool members, subnet CIDRs and
// creation times. It makes six list calls, and one more for each pool. It returns an error only if the servers cannot
// be listed. Other failures are recorded in the project.
func survey(ctx context.Context, client *openstack.Client, p leftovers.Project) (leftovers.Project, error) {
	read := snapshotOf(client)
	var timesErr error
	p.Created, timesErr = client.CreationTimes(ctx)
	p.Pools = slices.Clone(p.Pools)
	var writing sync.Mutex
	workqueue.ParallelizeUntil(ctx, parallelReads, len(p.Pools), func(i int) {
		members, created, _ := client.DatedMembers(ctx, p.Pools[i].ID) // nil members count as unread
		writing.Lock()
		defer writing.Unlock()
		p.Pools[i].Members = members
		maps.Copy(p.Created, created)
	})
	subnets := read.Subnets(ctx)
	p.CIDRs = map[string]netip.Prefix{}
	for _, subnet := range subnets.Value {
		p.CIDRs[subnet.ID], _ = netip.ParsePrefix(subnet.CIDR) // it is canonical
	}
	if subnets.Err != nil {
		p.Unread = fmt.Errorf("list subnets: %w", subnets.Err)
	}
	var err error
	p.Servers, p.Stopped, err = readServers(ctx, read, p)
	for id := range p.Servers {
		if timesErr != nil && p.Created[id].IsZero() { // Only the creation times of servers are needed as evidence.
			p.Unread = fmt.Errorf("read the creation times of servers: %w", timesErr)
		}
	}
	return p, err
}

// readServers returns the names of the project's servers by ID, and the IDs of the stopped ones. A server in an
// unreachable cell has no name, so its ID is used instead. Nova's list may omit such a server altogether, so a server
// that has a port is assumed to exist unless Nova confirms its deletion.
func readServers(ctx context.Context, read *snapshot.Snapshot, p leftovers.Project) (names map[string]string, stopped []string, err error) {
	servers := read.Servers(ctx)
	if servers.Err != nil {
		return nil, nil, fmt.Errorf("list servers: %w", servers.Err)
	}
	names = make(map[string]string, len(servers.Value))
	for _, s := range servers.Value {
		names[s.ID] = cmp.Or(s.Name, s.ID)
		if nodestate.ServerStopped(s.Status) {
			stopped = append(stopped, s.ID)
		}
	}
	for _, port := range p.Ports {
		unlisted := port.DeviceID != "" && names[port.DeviceID] == ""
		if unlisted && strings.HasPrefix(port.DeviceOwner, "compute:") && !isDeleted(read.Server(ctx, port.DeviceID, true)) {
			names[port.DeviceID] = port.DeviceID
		}
	}
	return names, stopped, nil
}

func isDeleted(server snapshot.Result[*instances.Server]) bool {
	return server.Err == nil && (server.Value == nil || slices.Contains([]string{"DELETED", "SOFT_DELETED"}, server.Value.Status))
}

// age returns the time since a creation as kubectl shows it, or "?" for the zero time.
func age(created time.Time) string {
	if created.IsZero() {
		return "?"
	}
	return duration.ShortHumanDuration(max(time.Since(created), 0))
}

// describeCluster describes a cluster's age and existing servers for the user.
func describeCluster(p leftovers.Project, cluster leftovers.Selector, life leftovers.Life) string {
	text := "Cluster " + cmp.Or(cluster.UID, cluster.Name)
	if !life.Created.IsZero() {
		text += " is " + age(life.Created) + " old and"
	}
	switch {
	case life.Servers().Len() > 0:
		return text + " has " + p.DescribeServers(life.Servers()) + "."
	case life.Unread:
		return text + " may still have servers: its load balancer members could not be read."
	case !life.HadServers:
		return text + " may still have servers: it has no load balancer member or security group that would identify them."
	case life.Heirs.Len() > 0:
		return text + " has none of its original servers. Their addresses are now used by " + p.DescribeServers(life.Heirs) + "."
	default:
		return text + " has no servers."
	}
}
