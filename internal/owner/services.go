package owner

import (
	"slices"
	"strings"
)

// ServiceOfBalancerName returns the Service, as namespace/name, in a load balancer's name or a Service's tag; "" if it
// has none or was truncated.
func ServiceOfBalancerName(balancer string) string {
	cluster := ClusterOfBalancerName(balancer)
	if cluster == "" {
		return ""
	}
	return strings.Replace(strings.TrimPrefix(balancer, ServicePrefix+cluster+"_"), "_", "/", 1)
}

// ServiceOfDescription returns the Service in the description of a load balancer, floating IP or security group, as it
// is written there: namespace/name, possibly truncated. It returns "" for any other text.
func ServiceOfDescription(description string) string {
	for _, prefix := range []string{"Kubernetes external service ", FloatingIPPrefix, KeptPrefix, groupPrefix, firstGroupPrefix} {
		if rest, ok := strings.CutPrefix(description, prefix); ok {
			service, _, _ := strings.Cut(rest, " ")
			return service
		}
	}
	return ""
}

// ClusterNames returns the --cluster-name values that mean one cluster on a load balancer with its mark: the known
// ones, and those under which a tag repeats the namespace and name of one of the cluster's Services. A start with
// another --cluster-name writes such tags. name is that of the load balancer.
func ClusterNames(name string, tags []string, known ...string) []string {
	names := slices.DeleteFunc(slices.Clone(known), func(n string) bool { return n == "" })
	services, all := map[string]bool{}, append([]string{name}, tags...)
	for size := -1; size != len(names)+len(services); {
		size = len(names) + len(services)
		for _, tag := range all {
			cluster, service := ClusterOfBalancerName(tag), ServiceOfBalancerName(tag)
			if slices.Contains(names, cluster) {
				services[service] = true
			} else if services[service] {
				names = append(names, cluster)
			}
		}
	}
	return names
}

// Services is a set of Services in which to look up what cloud objects record of them.
type Services struct{ keys map[string]bool }

// NewServices returns the set of these Services of the cluster.
func (c Cluster) NewServices(services []Service) Services {
	set := Services{keys: make(map[string]bool, 4*len(services))}
	for _, s := range services {
		for _, key := range []string{s.String(), s.hash(), c.BalancerName(s), LegacyBalancerName(s)} {
			set.keys[key] = true
		}
	}
	return set
}

// Has reports whether the set has the Service with this namespace/name, in full or as a description truncates it.
func (s Services) Has(service string) bool {
	if i := strings.IndexByte(service, '~'); i >= 0 {
		service = service[i:]
	}
	return s.keys[service]
}

// HasBalancerName reports whether a load balancer's name or a tag is that of a Service of the set, under any cluster
// name. A truncated one matches only under the cluster's present name.
func (s Services) HasBalancerName(name string) bool {
	return s.keys[name] || s.keys[ServiceOfBalancerName(name)]
}
