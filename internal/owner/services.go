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

// RepeatedTags returns the tags of a load balancer with a cluster's mark that repeat the namespace and name of one of
// that cluster's Services under another cluster name. A start with another --cluster-name writes such tags.
//
// name and tags are the load balancer's, names those of the cluster. parts are the ServicesOfPart of each listener and
// pool, where they were read: they tell apart another cluster's Service with the same namespace and name.
func RepeatedTags(name string, tags []string, parts [][]string, names []string) []string {
	services := map[string]bool{}
	for _, tag := range append([]string{name}, tags...) {
		if cluster := ClusterOfBalancerName(tag); cluster != "" && slices.Contains(names, cluster) {
			services[ServiceOfBalancerName(tag)] = true
		}
	}
	tagged := slices.ContainsFunc(tags, func(tag string) bool {
		return strings.HasPrefix(tag, clusterTagPrefix) || strings.HasPrefix(tag, aliasTagPrefix)
	})
	return slices.DeleteFunc(slices.Clone(tags), func(tag string) bool {
		return !services[ServiceOfBalancerName(tag)] || slices.Contains(names, ClusterOfBalancerName(tag)) || isNamesake(tag, parts, names, tagged)
	})
}

// isNamesake reports whether the tag has parts, none of which it shares with the same Service under one of the names,
// while that Service has other parts, or the cluster has left the load balancer and removed its tag.
func isNamesake(tag string, parts [][]string, names []string, tagged bool) bool {
	var own, others bool
	for _, services := range parts {
		has := slices.Contains(services, tag)
		ours := slices.ContainsFunc(services, func(s string) bool {
			return slices.Contains(names, ClusterOfBalancerName(s)) && ServiceOfBalancerName(s) == ServiceOfBalancerName(tag)
		})
		if has && ours {
			return false
		}
		own, others = own || has, others || ours
	}
	return own && (others || !tagged)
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
