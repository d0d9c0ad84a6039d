package retry_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"underlay/internal/step"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/tree"
)

func TestMemory_DropResets(t *testing.T) {
	empty, ciphers := "", "AES256-SHA"
	reset := tree.ListenerSettings{TLSVersions: []string{}, TLSCiphers: &empty, ALPNProtocols: []string{}}
	named := tree.ListenerSettings{TLSVersions: []string{"TLSv1.3"}, TLSCiphers: &ciphers, ALPNProtocols: []string{"h2"}}
	listener := tree.Listener{Protocol: tree.TerminatedHTTPS, Port: 443}
	write := func(s tree.ListenerSettings) step.Step { return plan.UpdateListener{Key: listener.Key(), Settings: s} }
	for name, c := range map[string]struct {
		applied       []step.Step
		desired, want tree.ListenerSettings
	}{
		"not written yet":        {nil, reset, reset},
		"written":                {[]step.Step{write(reset)}, reset, tree.ListenerSettings{}},
		"values after a reset":   {[]step.Step{write(reset)}, named, named},
		"overwritten by values":  {[]step.Step{write(reset), write(named)}, reset, reset},
		"on an earlier listener": {[]step.Step{write(reset), plan.CreateListener{}}, reset, reset},
	} {
		var m retry.Memory
		for _, s := range c.applied {
			m.Applied(s)
		}
		desired := []tree.Listener{listener}
		desired[0].Settings = c.desired
		m.DropResets(desired)
		if diff := cmp.Diff(c.want, desired[0].Settings); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
