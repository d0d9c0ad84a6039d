package explain

import (
	"context"
	"errors"
	"reflect"
	"regexp"
	"testing"

	"underlay/pkg/loadbalancer/tree"
)

func TestDryRunCloud_RefusesWrites(t *testing.T) {
	isWrite := regexp.MustCompile(`^(Add|Create|Delete|Describe|Failover|Set|Store|Update)[A-Z]`)
	withoutClient := reflect.ValueOf(dryRunCloud{}) // a call that reaches the client panics
	for method := range withoutClient.Type().Methods() {
		if !isWrite.MatchString(method.Name) {
			continue
		}
		arguments := []reflect.Value{withoutClient}
		for i := 1; i < method.Type.NumIn(); i++ {
			arguments = append(arguments, reflect.Zero(method.Type.In(i)))
		}
		results := method.Func.Call(arguments)
		if err, _ := results[len(results)-1].Interface().(error); !errors.Is(err, errDryRunWrite) {
			t.Errorf("%s returns %v, want %v", method.Name, err, errDryRunWrite)
		}
	}
}

// cloudWithTraffic has no security groups, and reports one connection for each load balancer.
type cloudWithTraffic struct{ Cloud }

func (cloudWithTraffic) LacksSecurityGroups() bool { return true }

func (cloudWithTraffic) Statistics(context.Context, string) (tree.Statistics, error) {
	return tree.Statistics{Connections: 1}, nil
}

func TestDryRunCloud_PassesReadsThrough(t *testing.T) {
	c := dryRunCloud{client: cloudWithTraffic{}}
	if !c.LacksSecurityGroups() {
		t.Error("the dry run does not see that the cloud lacks security groups")
	}
	if got, err := c.Statistics(t.Context(), "lb"); err != nil || got.Connections != 1 {
		t.Errorf("got the statistics %+v and the error %v, want one connection", got, err)
	}
}
