package spec_test

import (
	"maps"
	"strings"
	"testing"

	"underlay/pkg/loadbalancer/spec"
)

func TestOtherProviders_HoldBackNewPorts(t *testing.T) {
	const beta, office = "service.beta.kubernetes.io/", "192.0.2.0/24"
	type annotations = map[string]string
	internal := []annotations{
		{beta + "aws-load-balancer-internal": "true"}, {beta + "aws-load-balancer-internal": "0.0.0.0/0"},
		{beta + "aws-load-balancer-scheme": "internal"}, {beta + "azure-load-balancer-internal": " True "},
		{"networking.gke.io/load-balancer-type": "Internal"}, {"cloud.google.com/load-balancer-type": "internal"},
		{"lb.stackit.cloud/internal-lb": "true"}, {"yawol.stackit.cloud/internalLB": "true"},
		{"kubernetes.io/elb.autocreate": `{"name": "public", "type": "inner"}`},
	}
	limited := []annotations{
		{beta + "ovh-loadbalancer-allowed-sources": office}, {beta + "azure-allowed-ip-ranges": office + ",10.0.0.0/8"},
		{beta + "azure-allowed-service-tags": "AzureFrontDoor.Backend"}, {beta + "aws-load-balancer-security-group-prefix-lists": "pl-1"},
		{"yawol.stackit.cloud/loadBalancerSourceRanges": office}, {"kubernetes.io/elb.acl-id": "a", "kubernetes.io/elb.acl-status": "on"},
	}
	public := []annotations{
		{beta + "aws-load-balancer-internal": "false"}, {beta + "aws-load-balancer-internal": ""},
		{beta + "aws-load-balancer-scheme": "internet-facing"}, {beta + "azure-load-balancer-internal": "false"},
		{"networking.gke.io/load-balancer-type": "External"}, {"kubernetes.io/elb.autocreate": `{"name": "inner", "type": "public"}`},
		{beta + "ovh-loadbalancer-allowed-sources": office + ", 0.0.0.0/0"}, {beta + "azure-allowed-ip-ranges": ""},
		{beta + "azure-allowed-service-tags": "Internet"}, {"kubernetes.io/elb.acl-id": "a", "kubernetes.io/elb.acl-status": "off"},
		{beta + "aws-load-balancer-extra-security-groups": "sg-1"}, {"example.org/security-groups": "office"},
	}
	for name, c := range map[string]struct {
		edit                        exposureEdit
		holdsInternal, holdsLimited bool
	}{
		"nothing":             {func(*exposure) {}, true, true},
		"internal":            {func(e *exposure) { e.Service.Annotations[internalKey] = "true" }, false, true},
		"internal-lb":         {func(e *exposure) { e.Config.InternalLB = true }, false, true},
		"source ranges":       {(*exposure).ranges, true, false},
		"open source ranges":  {func(e *exposure) { e.Service.Spec.LoadBalancerSourceRanges = []string{"0.0.0.0/0"} }, true, true},
		"explicitly external": {func(e *exposure) { e.Service.Annotations[internalKey] = "false" }, false, false},
	} {
		check := func(all []annotations, wantHeld bool) {
			for _, set := range all {
				e := newExposure(func(e *exposure) { e.Service.Annotations = maps.Clone(set) }, c.edit)
				intent, _ := spec.Read(e.Input)
				_, notices, err := intent.Resolve(e.facts)
				held := err != nil && strings.Contains(err.Error(), internalKey) && set[spec.Problems(err)[0].Key] != ""
				if held != wantHeld || !wantHeld && (err != nil || len(notices) > 0) {
					t.Errorf("%v with %s: got %v and %v, want it held back: %t", set, name, err, notices, wantHeld)
				}
			}
		}
		check(internal, c.holdsInternal)
		check(limited, c.holdsLimited)
		check(public, false)
	}
}
