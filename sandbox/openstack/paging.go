package openstack

import "cmp"

// Paging has the settings with which an operator changes how services list. The zero value has the services' defaults.
// Nova's is Options.MaxPage.
type Paging struct {
	// NeutronMaxLimit is Neutron's pagination_max_limit; default none.
	NeutronMaxLimit int
	// NeutronEmulated pages as Neutron does for a plugin that cannot: a marker that is not in the list gives an empty page.
	NeutronEmulated bool
	// OctaviaMaxLimit is Octavia's pagination_max_limit; default 1000, -1 for none.
	OctaviaMaxLimit int
	// These turn off allow_pagination, allow_sorting, allow_filtering and allow_field_selection.
	OctaviaNoPagination, OctaviaNoSorting, OctaviaNoFiltering, OctaviaNoFieldSelection bool
	// CinderMaxLimit is osapi_max_limit; default 1000.
	CinderMaxLimit int
	// CinderNoFilters is a resource_filters.json that allows no filter.
	CinderNoFilters bool
	// BarbicanMaxLimit is max_limit_paging; default 100.
	BarbicanMaxLimit int
}

func (p Paging) withDefaults() Paging {
	p.OctaviaMaxLimit = cmp.Or(p.OctaviaMaxLimit, 1000)
	p.CinderMaxLimit = cmp.Or(p.CinderMaxLimit, 1000)
	p.BarbicanMaxLimit = cmp.Or(p.BarbicanMaxLimit, 100)
	return p
}

// HideFromLists makes an object of Neutron or Cinder take its place in a page and then be removed from it, so that the
// page is short and has no next link. That happens to what Neutron's policy hides, and to Cinder's former consistency
// groups.
func (c *Cloud) HideFromLists(id string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unlisted = append(c.unlisted, id)
}
