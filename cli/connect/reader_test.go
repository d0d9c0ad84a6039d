package connect_test

import (
	"errors"
	"testing"

	"underlay/cli/connect"
	"underlay/internal/testing/tooltest"
)

func TestReader_TakesSettingsOfManager(t *testing.T) {
	w := tooltest.NewLiving(t)
	w.DeployOld(w.ConfText(), "--cluster-cidr=10.244.0.0/16", "--leader-elect=false")
	cluster, err := connect.Options{Dial: w.Target().Dial}.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	r := cluster.Reader()
	if r.ClusterName != "blue" || len(r.ClusterCIDRs) != 1 || !r.NoElection {
		t.Errorf("got the name %s, the CIDRs %v and NoElection=%t", r.ClusterName, r.ClusterCIDRs, r.NoElection)
	}
	if len(r.Workloads) != 1 || r.Workloads[0] != cluster.Setup.Manager.Workload {
		t.Errorf("got the workloads %v, want only the controller manager", r.Workloads)
	}
}

func TestCloudNotChecked_OmitsAdvice(t *testing.T) {
	got := connect.CloudNotChecked(errors.New("the Secret is missing\npass --cloud-config"))
	if want := "OpenStack was not checked: the Secret is missing"; got.Error() != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
