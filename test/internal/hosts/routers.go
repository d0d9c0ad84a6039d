package hosts

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Kind is how the L3 agents serve a router.
type Kind string

// The kinds of routers.
const (
	// Legacy is one namespace on one host.
	Legacy Kind = "legacy"
	// HA is a namespace on each host; keepalived gives one of them the addresses and routes.
	HA Kind = "HA"
	// Distributed is a namespace on each host that has a server, and one more for SNAT.
	Distributed Kind = "distributed"
)

// Kinds are all of them.
var Kinds = []Kind{Legacy, HA, Distributed}

type object = map[string]any

// MakeRouter makes a router for the project, and returns its id.
func (h *Hosts) MakeRouter(ctx context.Context, name string, kind Kind) (string, error) {
	var created struct{ Router struct{ ID string } }
	err := h.admin.Do(ctx, http.MethodPost, "network", "/v2.0/routers", object{"router": object{
		"name": name, "project_id": h.projectID, "ha": kind == HA, "distributed": kind == Distributed,
	}}, &created)
	return created.Router.ID, err
}

// SetSNAT turns the SNAT of a router with a gateway on or off.
func (h *Hosts) SetSNAT(ctx context.Context, routerID string, on bool) error {
	var current struct {
		Router struct {
			Gateway struct {
				NetworkID string `json:"network_id"`
			} `json:"external_gateway_info"`
		}
	}
	path := "/v2.0/routers/" + routerID
	if err := h.admin.Do(ctx, http.MethodGet, "network", path, nil, &current); err != nil {
		return err
	}
	gateway := object{"network_id": current.Router.Gateway.NetworkID, "enable_snat": on}
	return h.admin.Do(ctx, http.MethodPut, "network", path, object{"router": object{"external_gateway_info": gateway}}, nil)
}

// IP runs ip(8) in a router's namespace on every host that has one, and returns what it
// prints, by host. Neutron learns nothing of what is changed there.
func (h *Hosts) IP(ctx context.Context, routerID string, args ...string) (map[string]string, error) {
	printed := map[string]string{}
	for _, host := range h.Names {
		pid, err := os.ReadFile(filepath.Join(h.place.Dir, host, "pid"))
		if err != nil {
			return nil, fmt.Errorf("find host %s: %w", host, err)
		}
		namespace := filepath.Join(h.place.Proc, strings.TrimSpace(string(pid)), "root/run/netns/qrouter-"+routerID)
		if _, err := os.Stat(namespace); os.IsNotExist(err) {
			continue
		}
		if printed[host], err = run(ctx, append([]string{"nsenter", "--net=" + namespace, "ip"}, args...)...); err != nil {
			return nil, err
		}
	}
	return printed, nil
}

// Routes are those of a router's kernels that lead into a range, as "CIDR via ADDRESS", sorted.
// A route counts once, however many hosts have it.
func (h *Hosts) Routes(ctx context.Context, routerID string, within netip.Prefix) ([]string, error) {
	family := "-4"
	if within.Addr().Is6() {
		family = "-6"
	}
	printed, err := h.IP(ctx, routerID, family, "-json", "route", "show", "root", within.String())
	if err != nil {
		return nil, err
	}
	var found []string
	for host, text := range printed {
		routes, err := routesIn(text)
		if err != nil {
			return nil, fmt.Errorf("read the routes on %s: %w", host, err)
		}
		found = append(found, routes...)
	}
	slices.Sort(found)
	return slices.Compact(found), nil
}

// routesIn reads what ip -json route prints. A route with several next hops is one for each.
func routesIn(text string) ([]string, error) {
	var routes []struct {
		Dst, Gateway string
		NextHops     []struct{ Gateway string }
	}
	if err := json.Unmarshal([]byte(text), &routes); err != nil {
		return nil, err
	}
	var found []string
	for _, route := range routes {
		if route.Gateway != "" {
			found = append(found, route.Dst+" via "+route.Gateway)
		}
		for _, hop := range route.NextHops {
			found = append(found, route.Dst+" via "+hop.Gateway)
		}
	}
	return found, nil
}
