package spec

import (
	"cmp"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/tree"
)

// DesiredForDeletion returns the desired state of a Service that is deleted or no longer of type LoadBalancer: nothing,
// except that a user-created port is kept. It never fails, because invalid annotations must not block the deletion. If
// keep-floatingip is invalid the address is kept: a released address may be lost forever.
func DesiredForDeletion(in Input) tree.Desired {
	service := serviceOf(in.Service)
	keep := strings.TrimSpace(in.Service.Annotations[Prefix+keepFloatingIP])
	applied := readLastApplied(cmp.Or(in.Service.Annotations[LoadBalancerSettings], in.Settings))
	port, _ := config.ParseUUID(cmp.Or(applied[portID], strings.TrimSpace(in.Service.Annotations[Prefix+portID])))
	return tree.Desired{
		Balancer: tree.Balancer{VIP: tree.VIP{PortID: port}},
		Cluster:  in.Cluster, Service: service, BalancerName: in.Cluster.BalancerName(service), Gone: true,
		CascadeDelete:  in.Config.CascadeDelete,
		KeepFloatingIP: keep != "" && keep != "false",
		Serial:         in.Config.ProviderRequiresSerialAPICalls,
		KnownAddress:   knownAddresses(in.Service)[v1.IPv4Protocol],
	}
}
