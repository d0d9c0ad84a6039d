// Package restriction answers which values the restrict option of cloud.conf forbids, and which of them a Service may keep
// because its load balancer already uses them.
package restriction

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/facts"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// Value is one value of a setting, such as one subnet ID. Name is an annotation name, "certificate" or "floating-ip".
type Value struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// certificate is the Value.Name of all certificates, whichever annotation refers to them.
const certificate = "certificate"

// FloatingIP returns the Value of an address that restrict=addresses forbids.
func FloatingIP(address string) Value { return Value{"floating-ip", address} }

// Split splits a setting's value into items that can be compared with the values in the cloud.
func Split(name, value string) []Value {
	a, items := setting.Lookup(name), []string{strings.TrimSpace(value)}
	if a.Kind == setting.UUIDs || a.Kind == setting.List && a.Certificate {
		items = setting.SplitCommas(value)
	}
	return lists.Map(items, func(item string) Value {
		if a.Certificate {
			return Value{certificate, item}
		}
		id, _ := config.ParseUUID(item)
		return Value{name, cmp.Or(id, item)}
	})
}

// Forbidden returns the items of a setting's value that cloud.conf forbids, including those that are exempt.
func Forbidden(conf *config.LoadBalancer, name, value string) []Value {
	by := setting.Lookup(name).Restriction()
	if by == "" || !conf.Restricts(by) || strings.TrimSpace(value) == "" { // an empty value refers to no cloud resource
		return nil
	}
	return Split(name, value)
}

// advice tells users the alternative to an annotation that cloud.conf forbids.
var advice = map[config.Restriction]string{
	config.RestrictCertificates: "specify a Secret with tls-secrets",
	config.RestrictCloudIDs:     "remove it, or choose a class of cloud.conf with the annotation class",
}

// Problem returns the problem with a value that a restriction forbids.
func Problem(by config.Restriction, key, value string) problem.Problem {
	p := problem.Problem{Key: key, Value: value, Message: "is not allowed in this cluster (restrict=" + string(by) + " in cloud.conf)", Advice: advice[by]}
	if row := setting.RowByName[setting.NameOf(key)]; row != nil && row.On == setting.TCPPools { // tls-secrets is only for listeners
		p.Advice = "remove it, or ask the cluster's administrator to allow it"
	}
	return p
}

// FloatingSubnetAnnotations select the subnet of a new floating IP. They are allowed on a Service that already has a
// floating IP, because they do not affect that address.
var FloatingSubnetAnnotations = []string{setting.FloatSubnetID, setting.FloatSubnet, setting.FloatSubnetTags}

// CheckCertificates returns a problem for a desired listener that has a forbidden certificate, or whose pool has one. The
// certificate in cloud.conf and those in ofSecrets, which come from the Service's Secrets, are always allowed.
func (e Exemptions) CheckCertificates(conf *config.LoadBalancer, l *tree.Listener, ofSecrets map[string]facts.Certificate) problem.Problems {
	for _, row := range setting.Rows {
		if !row.Certificate {
			continue
		}
		refs, _ := row.Get(l)
		for _, ref := range Forbidden(conf, row.Name, refs) {
			isOfSecret := slices.ContainsFunc(slices.Collect(maps.Values(ofSecrets)), func(c facts.Certificate) bool { return c.Ref == ref.Value })
			if ref.Value != conf.DefaultTLSContainerRef && !tree.IsPendingRef(ref.Value) && !isOfSecret && !e.has(ref) {
				return problem.Problems{Problem(config.RestrictCertificates, "port "+l.Key().String(), ref.Value)}
			}
		}
	}
	return nil
}
