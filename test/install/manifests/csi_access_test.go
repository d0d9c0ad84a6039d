package manifests_test

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"underlay/pkg/config"
	"underlay/pkg/openstack/session"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/volumes/controller"
	simulator "underlay/sandbox/openstack"
)

// TestAccessRules_Driver makes every call that the CSI driver can make
// with an application credential that may do nothing but what
// examples/access-rules-csi.json lists, however the cloud is set up; and no rule is there in vain.
func TestAccessRules_Driver(t *testing.T) {
	rules := readRules(t, "examples/access-rules-csi.json")
	for _, on := range cloudSetups {
		for _, serviceType := range []string{"block-storage", "volumev3"} {
			for name, err := range driverFailures(t, rules, on, serviceType) {
				t.Errorf("%+v, Cinder as %s: %s: %v", on, serviceType, name, err)
			}
		}
	}
	rules = slices.DeleteFunc(rules, func(rule simulator.AccessRule) bool { return slices.Contains(cinderAliases, rule.Service) })
	for i, rule := range rules {
		without := slices.Delete(slices.Clone(rules), i, i+1)
		if len(driverFailures(t, without, setupFor(rule), "block-storage")) == 0 {
			t.Errorf("%s %s is allowed and not needed", rule.Method, rule.Path)
		}
	}
}

// cinderAliases are Cinder's other service types. Only the cloud's operators see which one its configuration has.
var cinderAliases = []string{"volumev3", "block-store", "volume"}

func TestAccessRules_EveryTypeOfCinder(t *testing.T) {
	calls := map[string][]string{}
	for _, rule := range readRules(t, "examples/access-rules-csi.json") {
		calls[rule.Service] = append(calls[rule.Service], rule.Method+" "+rule.Path)
	}
	for _, alias := range cinderAliases {
		if diff := cmp.Diff(calls["block-storage"], calls[alias]); diff != "" {
			t.Errorf("rules (-block-storage +%s):\n%s", alias, diff)
		}
	}
}

// driverFailures makes every call and returns those that are forbidden, by the
// method's name.
func driverFailures(t *testing.T, rules []simulator.AccessRule, on cloudSetup, cinderType string) map[string]error {
	t.Helper()
	simulated := simulator.New(simulator.Options{
		MaxMicroversion: "2.79", MaxVolumeMicroversion: "3.60", // so that both are negotiated
		Mounted: on.mounted, ServiceTypes: map[string]string{"block-storage": cinderType},
	})
	credential := simulated.AddApplicationCredential(simulator.ApplicationCredentialSpec{Name: "csi", AccessRules: rules})
	connection, err := session.New(config.Global{
		AuthURL:                 simulator.IdentityURL(simulator.Endpoint),
		ApplicationCredentialID: credential.ID, ApplicationCredentialSecret: credential.Secret,
		EndpointType: "public",
	}, session.Options{Transport: on.transport(simulated), RequestsPerSecond: 1e6, Burst: 1e6})
	if err != nil {
		t.Fatal(err)
	}
	client := storage.New(connection, storage.Options{})
	calls := methodCalls(client, reflect.TypeFor[controller.Cloud]())
	calls["Check"] = func(ctx context.Context) error { return forbidden(client.Check(ctx)) }
	calls["AllZones"] = func(ctx context.Context) error {
		zones, err := client.AllZones(ctx)
		if err == nil && len(zones.Compute) == 0 {
			return errors.New("the zones of Nova are left out")
		}
		return forbidden(err)
	}
	if len(calls) < 35 {
		t.Fatalf("found only %d calls", len(calls))
	}
	failed := map[string]error{}
	for name, call := range calls {
		if err := call(t.Context()); err != nil {
			failed[name] = err
		}
	}
	return failed
}
