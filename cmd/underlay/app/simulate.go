package app

import (
	"fmt"

	"github.com/spf13/cobra"

	"underlay/sandbox/simulate"
)

// NewSimulateCommand returns `underlay simulate`, which runs a simulated OpenStack.
func NewSimulateCommand() *cobra.Command {
	o := simulate.Defaults()
	cmd := &cobra.Command{
		Use:   "simulate",
		Short: "Run a simulated OpenStack with a live page",
		Long: `Runs a simulated OpenStack (Keystone, Nova, Neutron, Octavia, Cinder, and a
little of Glance and Barbican) until Ctrl-C. It prints a cloud.conf and a
clouds.yaml for itself; the live page shows what it holds. Everything is in
memory and gone at the end.

A fault is MATCH:WHAT[:KEY=VALUE...]. MATCH is a method and a path, in which *
matches anything. WHAT is an HTTP status from 400 to 599, drop (the connection
breaks) or hang (no response). Keys: when=before|after (after: the request still
takes effect), nth=N (only call N), every=N, times=N, retry-after=DURATION,
type=TEXT and message=TEXT.`,
		Example: `  underlay simulate --write-config ./lab
  underlay simulate --fault 'PUT /v2.0/ports/*:503:nth=2' --latency real
  underlay simulate --fault 'PUT /v2.0/routers/*:drop:when=after:times=1' \
    --atomic-routes=false
  underlay simulate --volume-devices /var/tmp/volumes`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return simulate.Run(cmd.Context(), o, cmd.OutOrStdout()) },
	}
	simulateFlags(cmd, &o)
	return cmd
}

func simulateFlags(cmd *cobra.Command, o *simulate.Options) {
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVar(&o.Listen, "listen", o.Listen, "Address to listen on. Port 0 selects a free port.")
	flags.StringVar(&o.Seed, "seed", o.Seed, "Initial contents of the cloud: demo (networks, a router, servers with routes) or empty.")
	flags.IntVar(&o.Servers, "servers", o.Servers, "Number of servers in the demo seed.")
	flags.StringVar(&o.WriteConfig, "write-config", "", "Write cloud.conf and clouds.yaml into this folder instead of printing them.")
	flags.StringVar(&o.Name, "name", o.Name, "The cloud's name in clouds.yaml.")
	flags.StringVar(&o.Region, "region", o.Region, "The cloud's region.")
	flags.BoolVar(&o.AtomicRoutes, "atomic-routes", o.AtomicRoutes, "Neutron has the extension extraroute-atomic.")
	flags.BoolVar(&o.AddressPairs, "address-pairs", o.AddressPairs, "Neutron has the extension allowed-address-pairs.")
	flags.BoolVar(&o.PortSecurity, "port-security", o.PortSecurity, "Neutron has the extension port-security.")
	flags.IntVar(&o.MaxRoutes, "max-routes", o.MaxRoutes, "Maximum number of routes per router (Neutron's max_routes).")
	flags.IntVar(&o.RouteQuota, "route-quota", 0, "The project's quota of routes, in place of max_routes; 0 = none.")
	flags.DurationVar(&o.TokenTTL, "token-ttl", o.TokenTTL, "Lifetime of a token.")
	flags.StringVar(&o.Latency, "latency", o.Latency, "How long calls take: none, or real (as in a typical cloud).")
	flags.IntVar(&o.RateLimit, "rate-limit", 0, "Calls per second above which the response is 429; 0 = no limit.")
	flags.StringVar(&o.OctaviaVersion, "octavia-version", o.OctaviaVersion, fmt.Sprintf("The newest API version that Octavia supports, 2.0 to 2.%d.", simulate.NewestOctavia))
	flags.DurationVar(&o.BalancerCreate, "load-balancer-create", o.BalancerCreate, "How long a new load balancer is PENDING_CREATE; amphorae take about 75s.")
	flags.DurationVar(&o.BalancerUpdate, "load-balancer-update", o.BalancerUpdate, "How long any other change of a load balancer takes.")
	flags.BoolVar(&o.Traffic, "traffic", false,
		"Forward TCP and UDP traffic: each listener gets a port on 127.0.0.1, which is printed, and forwards to the addresses of its members.")
	flags.StringVar(&o.VolumeDevices, "volume-devices", "",
		"Keep volumes as sparse files in this folder, and expose attached volumes as local block devices (requires Linux and root). The command owns the folder and empties it at startup and on exit.")
	flags.StringArrayVar(&o.Faults, "fault", nil, "Make calls fail, as MATCH:WHAT[:KEY=VALUE...]. May be repeated.")
}
