package openstack

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"underlay/pkg/openstack/session"
	"underlay/pkg/routes"
)

// featuresAge is how long the extension list is cached: it changes only when the cloud is upgraded.
const featuresAge = time.Hour

var opExtensionList = session.Operation{Name: "extension_list", Method: http.MethodGet}

// Features implements routes.RouterAPI
// (https://docs.openstack.org/api-ref/network/v2/#extensions).
func (c *Client) Features(ctx context.Context) (routes.Features, error) {
	return c.features.Get(ctx, featuresAge)
}

func (c *Client) readFeatures(ctx context.Context) (routes.Features, error) {
	ctx, created := c.session.Begin(ctx, opExtensionList)
	neutron, err := c.session.ServiceClient(ctx, network)
	if err != nil {
		return routes.Features{}, created.Classify(err)
	}
	extensions, err := session.List[struct{ Alias string }](ctx, neutron, "extensions", url.Values{}, "extensions")
	if err != nil {
		return routes.Features{}, created.ListError(err)
	}
	var found routes.Features
	listsAll := false
	for _, extension := range extensions {
		switch extension.Alias {
		case "extraroute":
			found.Routes = true
		case "extraroute-atomic":
			found.AtomicRoutes = true
		case "allowed-address-pairs":
			found.AddressPairs = true
		case "l3_agent_scheduler":
			listsAll = true
		}
	}
	// ML2/OVN before 2026.1 supports the calls but does not list the extension. The reference L3 plugin, which has
	// agents, lists its extensions correctly; elsewhere only a failed call shows that they are missing.
	if !listsAll && !c.noAtomicRoutes.Load() {
		found.AtomicRoutes = found.Routes
	}
	return found, nil
}
