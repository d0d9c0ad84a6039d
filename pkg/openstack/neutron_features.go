package openstack

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"underlay/pkg/openstack/session"
	"underlay/pkg/routes"
)

// featuresMaxAge is how long the extension list is cached: it changes only when the cloud is upgraded.
const featuresMaxAge = time.Hour

var opExtensionList = session.Operation{Name: "extension_list", Method: http.MethodGet}

// Features implements routes.RouterAPI
// (https://docs.openstack.org/api-ref/network/v2/#extensions).
func (c *Client) Features(ctx context.Context) (routes.Features, error) {
	return c.features.Get(ctx, featuresMaxAge)
}

func (c *Client) readFeatures(ctx context.Context) (routes.Features, error) {
	ctx, call := c.session.Begin(ctx, opExtensionList)
	neutron, err := c.session.ServiceClient(ctx, network)
	if err != nil {
		return routes.Features{}, call.Classify(err)
	}
	extensions, err := session.List[struct{ Alias string }](ctx, neutron, "extensions", url.Values{}, "extensions")
	if err != nil {
		return routes.Features{}, call.ListError(err)
	}
	var found routes.Features
	listIsReliable := false
	for _, extension := range extensions {
		switch extension.Alias {
		case "extraroute":
			found.Routes = true
		case "extraroute-atomic":
			found.AtomicRoutes = true
		case "allowed-address-pairs":
			found.AddressPairs = true
		case "l3_agent_scheduler":
			listIsReliable = true
		}
	}
	// ML2/OVN before 2026.1 supports the extraroute-atomic calls but does not list the extension. The reference L3
	// plugin, which is recognized by l3_agent_scheduler, lists its extensions correctly. For any other plugin, assume
	// that the calls exist until one of them fails.
	if !listIsReliable && !c.lacksAtomicRoutes.Load() {
		found.AtomicRoutes = found.Routes
	}
	return found, nil
}
