//go:build linux

package testbed

import "slices"

// withAmphora is the name in Options.With that makes amphorae real: each runs Octavia's
// own agent and HAProxy in namespaces of its own. It needs OVN and Octavia.
// See drivers/underlay_testbed/amphora.py.
const withAmphora = "amphora"

// amphoraeDir has a folder for each amphora.
const amphoraeDir = stateDir + "/amphorae"

// healthManager is the process that only a cloud with real amphorae has.
const healthManager = "octavia-health-manager"

// amphorae is where the folders of the amphorae are on this machine; "" without real ones.
func (te *Testbed) amphorae() string {
	if !te.hasAmphorae() {
		return ""
	}
	return te.path(amphoraeDir)
}

// hasAmphorae reports whether the provider amphora serves.
func (te *Testbed) hasAmphorae() bool { return slices.Contains(te.opts.With, withAmphora) }

// giveAmphorae changes Octavia to what it is with real amphorae.
func giveAmphorae(all []service) {
	const ca = stateDir + "/octavia"
	for i := range all {
		s := &all[i]
		if s.name != "octavia" {
			continue
		}
		// The agent is in python3-octavia. It asks dpkg for the versions of all three, though only HAProxy runs.
		s.packages = append(s.packages, "haproxy", "keepalived", "ipvsadm")
		// The worker shows the agent a certificate, and wants it in one file with its key.
		s.setup = append(s.setup, []string{"/bin/sh", "-ec", "cat " + ca + "/ca.key " + ca + "/ca.pem > " + ca + "/client.pem"})
		s.workers = append(s.workers, process{name: healthManager, command: []string{"/usr/bin/" + healthManager}})
		for j := range s.workers { // both make amphorae: the health manager in a failover
			s.workers[j].ownMounts = true
			s.workers[j].env = []string{"no_proxy=127.0.0.0/8,localhost"} // where the agents answer
		}
	}
}
