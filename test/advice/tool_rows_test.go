package advice

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"k8s.io/client-go/kubernetes"

	"underlay/cli/commands/cleanup"
	"underlay/cli/commands/handover"
	"underlay/cli/connect"
	"underlay/cli/preflight"
	"underlay/internal/owner"
	"underlay/internal/testing/cloudtest"
	"underlay/pkg/openstack"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

// toolRows are for `underlay cleanup`, `underlay handover` and `underlay config check`.
var toolRows = []row{
	{name: "cleanup, floating IP that was kept", steps: []string{"floating ip delete"}, create: func(w *world) problem {
		w.startManager()
		address := w.keptFloatingIP(lostCluster)
		return problem{message: func() string { return w.cleanUp(cleanup.Options{}) }, ended: func() bool { return w.floatingIP(address).ID == "" }, noChoice: true}
	}},
	{name: "cleanup, router tag of another lost cluster", steps: []string{"router unset --tag", "try again"}, create: func(w *world) problem {
		w.startManager()
		cidr := netip.MustParsePrefix("10.250.0.0/16")
		tag := owner.RouterTag{Cluster: "3f0c1d52-9a4e-4a43-8a43-f0c4f2b0a333", Server: w.addForeignRoute("10.250.0.0/24")}
		w.must(cloudtest.Client(w.t, w.cloud, openstack.New, openstack.Options{}).AddRouterTag(w.t.Context(), w.cloud.RouterID, tag.String()))
		run := func() string {
			return w.cleanUp(cleanup.Options{CIDRs: []netip.Prefix{cidr}, Router: w.cloud.RouterID})
		}
		return problem{message: run, byHand: map[string]func(){"try again": func() { run() }}, noChoice: true, ended: func() bool {
			return !slices.ContainsFunc(w.cloud.Router(w.cloud.RouterID).Routes, func(r simulator.RouteState) bool { return r.Destination == "10.250.0.0/24" })
		}}
	}},
	{name: "handover, PVC of the same name", says: "#if-the-new-pvcs-already-have-volumes", create: func(w *world) problem {
		w.startDatabase()
		w.keep("the database's volume", func() bool { return w.cloud.Volume(w.volume).ID != "" })
		return w.refusedHandover(w.lostVolume())
	}},
	{name: "handover, volume on a server of the lost cluster", says: "#recover-from-a-lost-cluster", create: func(w *world) problem {
		server, volume := w.cloud.Boot("green-0").ID, w.lostVolume()
		w.cloud.AttachVolumeOutOfBand(server, volume)
		return w.refusedHandover(volume)
	}},
	{name: "config check, host route into the cluster CIDR", steps: []string{"subnet unset --host-route"}, create: func(w *world) problem {
		w.startManager()
		route := map[string]string{"destination": "10.244.0.0/15", "nexthop": "10.0.0.250"}
		w.must(w.send(neutron, http.MethodPut, "subnets/"+w.cloud.Nodes.SubnetIDs[0], map[string]any{"subnet": map[string]any{"host_routes": []any{route}}}, nil))
		message := func() string { return w.checkConfig("a host route") }
		values := []string{"=CIDR", "=" + route["destination"], "=ADDRESS", "=" + route["nexthop"], "SUBNET", w.cloud.Nodes.SubnetIDs[0]}
		return problem{message: w.withManual(message, values...), ended: func() bool { return message() == "" }}
	}},
	{name: "config check, Neutron without address pairs", says: "accepts all traffic", steps: []string{"--no-security-group --disable-port-security"}, create: func(w *world) problem {
		w.cloud.SetExtension("allowed-address-pairs", false)
		w.startManager()
		return problem{
			message: w.withManual(func() string { return w.checkConfig("lacks allowed-address-pairs") }), values: map[string][]string{"PORT": w.nodePorts()},
			ended: func() bool {
				return !slices.ContainsFunc(w.nodePorts(), func(id string) bool { return w.cloud.Port(id).PortSecurity })
			},
		}
	}},
}

// target reaches only the cloud.
func (w *world) target() connect.Options {
	return connect.Options{CloudConfig: "-", Stdin: strings.NewReader(w.cloud.CloudConf(simulator.Endpoint)), Transport: w.cloud.Transport()}
}

// cleanUp runs cleanup for the lost cluster, and returns what it prints.
func (w *world) cleanUp(o cleanup.Options) string {
	o.Target, o.ClusterID, o.Yes, o.JSON, o.Timeout = w.target(), lostCluster.UID, true, true, 10*time.Minute
	var out bytes.Buffer
	return w.printed(&out, cleanup.Run(w.t.Context(), o, &out))
}

// printed returns the strings of a command's JSON output, one a line. A command that prints a fix usually fails too.
func (w *world) printed(out *bytes.Buffer, failure error) string {
	if out.Len() == 0 {
		w.t.Fatalf("the command has printed nothing: %v", failure)
	}
	var lines []string
	for decoder := json.NewDecoder(out); ; {
		token, err := decoder.Token()
		if err != nil {
			return strings.Join(lines, "\n")
		}
		if line, isString := token.(string); isString {
			lines = append(lines, line)
		}
	}
}

// lostVolume adds a volume of the lost cluster for a PVC with the name of the database's, and returns its ID.
func (w *world) lostVolume() string {
	return w.cloud.AddVolume(simulator.VolumeSpec{Name: "pvc-old", Metadata: map[string]string{
		block.MetadataCluster: lostCluster.Name, block.MetadataAccessModes: "ReadWriteOnce", block.MetadataFilesystem: "ext4",
		"csi.storage.k8s.io/pvc/namespace": namespace, "csi.storage.k8s.io/pvc/name": claimName,
	}})
}

// refusedHandover is the problem of a volume that handover does not move.
func (w *world) refusedHandover(volume string) problem {
	run := func() string {
		o := handover.Options{Target: w.target(), From: []string{lostCluster.Name}, Revoked: true, Apply: true, JSON: true}
		o.Target.Kubeconfig, o.Target.ClusterName = "new.yaml", clusterName
		o.Target.Dial = func(string) (kubernetes.Interface, error) { return w.api, nil }
		ctx, cancel := context.WithTimeout(w.t.Context(), tick) // handover waits for the binding, which the model lacks
		defer cancel()
		var out bytes.Buffer
		return w.printed(&out, handover.Run(ctx, o, &out))
	}
	return problem{message: run, noChoice: true, ended: func() bool {
		run()
		return w.cloud.Volume(volume).Metadata[block.MetadataHandedOverTo] != ""
	}}
}

// checkConfig returns the result of config check that has a phrase, with its fix, or "".
func (w *world) checkConfig(phrase string) string {
	client := cloudtest.Client(w.t, w.cloud, openstack.New, openstack.Options{})
	options := preflight.Options{
		Config: cloudtest.Config(w.t, w.cloud, "[Route]", "router-id="+w.cloud.RouterID), ClusterCIDRs: []netip.Prefix{clusterCIDR}, Timeout: time.Minute,
	}
	for _, result := range preflight.Check(w.t.Context(), client, storage.New(client.Session(), storage.Options{}), options) {
		if message := result.Detail; strings.Contains(message, phrase) {
			for _, line := range result.Fix {
				message += "\n" + string(line)
			}
			return message
		}
	}
	return ""
}
