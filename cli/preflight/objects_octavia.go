package preflight

import (
	"cmp"
	"errors"
	"path"

	"underlay/cli/snapshot"
	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack"
)

// offerKind is what flavors and availability zones differ in.
type offerKind struct {
	noun    string
	key     text.Command
	feature tree.Feature
	list    text.Command
	// identity is the value by which the key names an offer.
	identity func(openstack.Offer) string
}

var (
	flavorKind = offerKind{
		noun: "flavor", key: "flavor-id", feature: tree.Flavors, list: "openstack loadbalancer flavor list",
		identity: func(o openstack.Offer) string { return o.ID },
	}
	zoneKind = offerKind{
		noun: "availability zone", key: "availability-zone", feature: tree.AvailabilityZones, list: "openstack loadbalancer availabilityzone list",
		identity: func(o openstack.Offer) string { return o.Name },
	}
)

func (p *project) flavor(s *section) Result { return p.offer(s, flavorKind, s.own.FlavorID, p.flavors) }

func (p *project) zone(s *section) Result {
	return p.offer(s, zoneKind, s.own.AvailabilityZone, p.zones)
}

func (p *project) offer(s *section, kind offerKind, wanted string, offered snapshot.Result[[]openstack.Offer]) Result {
	capabilities := tree.Capabilities{Version: p.version.Value, Provider: s.provider()}
	found := lists.First(offered.Value, func(o openstack.Offer) bool { return kind.identity(o) == wanted })
	switch {
	case p.balancers.Err != nil:
		return result(Skipped, "not checked: Octavia cannot be read")
	case p.version.Err == nil && !capabilities.Has(kind.feature):
		return result(Warning, "it is ignored: with API "+p.version.Value.String()+", the provider "+s.provider()+" takes no "+kind.noun, "# remove "+kind.key)
	case offered.Err != nil:
		return notChecked(offered.Err, kind.list)
	case found == nil:
		enabled := lists.Filter(offered.Value, func(o openstack.Offer) bool { return o.Enabled })
		names := lists.Map(enabled, func(o openstack.Offer) string { return o.Name })
		return result(Fails, "Octavia has no "+kind.noun+" "+wanted+butHas(names), s.correct(kind.key), kind.list)
	case !found.Enabled:
		return result(Fails, "your OpenStack administrator has disabled the "+kind.noun+" "+found.Name, s.correct(kind.key), kind.list)
	}
	return result(OK, cmp.Or(found.Name, wanted))
}

// barbicanObject returns the collection and the ID in default-tls-container-ref; "" if the key names nothing in Barbican.
func barbicanObject(lb *config.LoadBalancer) (collection, id string) {
	rest, id := path.Split(lb.DefaultTLSContainerRef)
	collection = path.Base(rest)
	_, isID := config.ParseUUID(id)
	known := collection == "containers" || collection == "secrets"
	if lb.ContainerStore != "barbican" || !isID || !known {
		return "", ""
	}
	return collection, id
}

func (p *project) defaultCertificate() Result {
	lb := &p.Config.LoadBalancer
	collection, id := barbicanObject(lb)
	list, show := text.Command("openstack secret list"), text.Commandf("openstack secret get %s", lb.DefaultTLSContainerRef)
	if collection == "containers" {
		list, show = "openstack secret container list", text.Commandf("openstack secret container get %s", lb.DefaultTLSContainerRef)
	}
	fix := new(section).correct("default-tls-container-ref")
	switch err := p.certificate.Err; {
	case lb.ContainerStore != "barbican":
		return result(Skipped, "not checked: container-store is "+lb.ContainerStore)
	case id == "":
		return result(Fails, "it does not end in containers/ID or secrets/ID", fix, list)
	case p.balancers.Err != nil:
		return result(Skipped, "not checked: Octavia cannot be read")
	case errors.Is(err, cloud.ErrUnsupported):
		return result(Fails, "the catalog has no Barbican"+p.inRegion(), "# if Octavia has another store, write container-store=external into [LoadBalancer]")
	case errors.Is(err, cloud.ErrNotFound):
		return result(Fails, "Barbican has no "+collection+"/"+id, fix, list)
	case err != nil:
		return notChecked(err, show)
	}
	return result(OK, cmp.Or(p.certificate.Value, id))
}
