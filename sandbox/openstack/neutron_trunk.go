package openstack

import (
	"encoding/json"
	"slices"
)

// Trunks as neutron/services/trunk has them.

// trunk carries the traffic of several networks over one port of a server.
type trunk struct {
	attributes
	PortID  string
	AdminUp bool
	// Subports are never changed in place.
	Subports []subport
}

type subport struct {
	PortID           string `json:"port_id"`
	SegmentationType string `json:"segmentation_type"`
	SegmentationID   int    `json:"segmentation_id"`
}

func (n *neutron) trunkKind() *kind[*trunk] {
	k := &kind[*trunk]{
		n: n, singular: "trunk", plural: "trunks", path: "trunks", quota: "trunk", extension: "trunk", firstRevision: 1,
		notFound: "TrunkNotFound", notFoundMessage: "Trunk %s could not be found.",
		create: n.createTrunk, update: n.updateTrunk, blocked: func(_ caller, v *trunk) error { return v.enabled() }, drop: n.dropTrunk,
	}
	k.attributes = standard(
		named[*trunk](), tagged[*trunk](0),
		attribute[*trunk]{name: "admin_state_up", use: inPost | inPut | inFilter, value: func(v *trunk) any { return v.AdminUp }},
		attribute[*trunk]{name: "status", use: inFilter, value: func(v *trunk) any { return v.status() }},
		attribute[*trunk]{name: "port_id", use: inPost | inFilter, value: func(v *trunk) any { return v.PortID }},
		attribute[*trunk]{name: "sub_ports", use: inPost | unsorted, value: func(v *trunk) any { return list(v.Subports) }},
	)
	return k
}

type trunkBody struct {
	common
	AdminUp  *bool     `json:"admin_state_up"`
	PortID   string    `json:"port_id"`
	Subports []subport `json:"sub_ports"`
}

func (tr *trunk) status() string {
	if tr.AdminUp {
		return "ACTIVE"
	}
	return "DOWN"
}

// enabled refuses changes of a trunk that is down (rules.py, trunk_can_be_managed).
func (tr *trunk) enabled() error {
	if tr.AdminUp {
		return nil
	}
	return conflict("TrunkDisabled", "Trunk %s is currently disabled.", tr.ID)
}

func (n *neutron) updateTrunk(_ caller, v *trunk, b body, match func() error) error {
	var in trunkBody
	if err := b.decode(&in); err != nil {
		return err
	}
	if err := match(); err != nil {
		return err
	}
	in.describe(&v.attributes)
	assign(&v.AdminUp, in.AdminUp)
	return nil
}

func (n *neutron) createTrunk(c caller, b body) (*trunk, error) {
	var in trunkBody
	if err := b.decode(&in); err != nil {
		return nil, err
	}
	a, err := in.start(c)
	if err != nil {
		return nil, err
	}
	if err := n.trunkable(c, in.PortID); err != nil {
		return nil, err
	}
	v := &trunk{attributes: a, PortID: in.PortID, AdminUp: true}
	assign(&v.AdminUp, in.AdminUp)
	if err := n.checkSubports(c, v, in.Subports); err != nil {
		return nil, err
	}
	v.Subports = in.Subports
	return n.joinTrunk(v), nil
}

// checkSubports refuses ports that cannot join a trunk, and a tag that is taken
// (rules.py, SubPortsValidator).
func (n *neutron) checkSubports(c caller, v *trunk, more []subport) error {
	seen := slices.Clone(v.Subports)
	for _, s := range more {
		if err := n.trunkable(c, s.PortID); err != nil {
			return err
		}
		if p := n.ports.rows[s.PortID]; p.DeviceID != "" {
			return conflict("PortInUse", "Unable to complete operation on port %s for network %s. Port already has an attached device %s.",
				p.ID, p.NetworkID, p.DeviceID)
		}
		if slices.ContainsFunc(seen, func(o subport) bool {
			return o.SegmentationType == s.SegmentationType && o.SegmentationID == s.SegmentationID
		}) {
			return conflict("DuplicateSubPort", "segmentation_type %s and segmentation_id %d already in use on trunk %s.",
				s.SegmentationType, s.SegmentationID, v.ID)
		}
		seen = append(seen, s)
	}
	return nil
}

// trunkable checks a port as neutron/services/trunk/rules.py does.
func (n *neutron) trunkable(c caller, portID string) error {
	p, found := n.ports.rows[portID]
	switch {
	case !found || !n.ports.seenBy(c, p):
		return n.ports.missing(portID)
	case n.parents[portID] != nil:
		return conflict("ParentPortInUse", "Port %s is currently in use and is not eligible for use as a parent port.", portID)
	case n.trunkOf(portID) != nil:
		return conflict("TrunkPortInUse", "Port %s is in use by another trunk.", portID)
	}
	return nil
}

// joinTrunk adds a trunk and does at its subports what an agent does. Their device_id
// is nothing to the trunk extension.
func (n *neutron) joinTrunk(v *trunk) *trunk {
	n.tagSubports(v, v.Subports)
	n.parents[v.PortID] = n.trunks.add(v)
	return v
}

func (n *neutron) tagSubports(v *trunk, joining []subport) {
	for _, s := range joining {
		p := n.ports.rows[s.PortID]
		n.setDevice(p, p.DeviceID, ownerSubport)
		p.Status = n.ports.rows[v.PortID].Status
		p.touch()
	}
}

// untagSubports makes subports plain ports again.
func (n *neutron) untagSubports(leaving []subport) {
	for _, s := range leaving {
		if p, found := n.ports.rows[s.PortID]; found {
			n.setDevice(p, p.DeviceID, "")
			p.touch()
		}
	}
}

// trunkOf is the trunk of a subport, nil for other ports.
func (n *neutron) trunkOf(portID string) *trunk {
	for v := range n.trunks.all {
		if slices.ContainsFunc(v.Subports, func(s subport) bool { return s.PortID == portID }) {
			return v
		}
	}
	return nil
}

func (n *neutron) registerSubports(t routeTable) {
	n.on(t, "GET /v2.0/trunks/{id}/get_subports", "trunk", 200, func(r *request) (any, error) {
		v, err := n.trunks.find(r)
		if err != nil {
			return nil, err
		}
		return map[string]any{"sub_ports": list(v.Subports)}, nil
	})
	n.on(t, "PUT /v2.0/trunks/{id}/add_subports", "trunk", 200, func(r *request) (any, error) {
		return n.changeSubports(r, func(v *trunk, sent []subport) error {
			if err := n.checkSubports(callerOf(r), v, sent); err != nil {
				return err
			}
			v.Subports = slices.Concat(v.Subports, sent)
			n.tagSubports(v, sent)
			return nil
		})
	})
	n.on(t, "PUT /v2.0/trunks/{id}/remove_subports", "trunk", 200, func(r *request) (any, error) {
		return n.changeSubports(r, func(v *trunk, sent []subport) error {
			named := func(in []subport, id string) bool {
				return slices.ContainsFunc(in, func(s subport) bool { return s.PortID == id })
			}
			for _, s := range sent {
				if !named(v.Subports, s.PortID) {
					return missing("SubPortNotFound", "SubPort on trunk %s with parent port %s could not be found.", v.ID, s.PortID)
				}
			}
			v.Subports = slices.DeleteFunc(slices.Clone(v.Subports), func(s subport) bool { return named(sent, s.PortID) })
			n.untagSubports(sent)
			return nil
		})
	})
}

// changeSubports answers with the trunk itself, under no key.
func (n *neutron) changeSubports(r *request, change func(v *trunk, sent []subport) error) (any, error) {
	v, err := n.trunks.findOwn(r, "update_trunk")
	if err != nil {
		return nil, err
	}
	var in struct {
		Subports []subport `json:"sub_ports"`
	}
	if err := json.Unmarshal(r.Body, &in); err != nil || in.Subports == nil {
		return nil, badRequest("Invalid input for operation: sub_ports is required.")
	}
	if err := v.enabled(); err != nil {
		return nil, err
	}
	if err := change(v, in.Subports); err != nil {
		return nil, err
	}
	v.touch()
	return render(v, n.trunks.visible(callerOf(r), nil)), nil
}

// trunkDetails is the attribute of a trunk's parent port; null for others.
func (n *neutron) trunkDetails(p *port) any {
	v, found := n.parents[p.ID]
	if !found {
		return nil
	}
	subports := make([]map[string]any, 0, len(v.Subports))
	for _, s := range v.Subports {
		mac := ""
		if inner, found := n.ports.rows[s.PortID]; found {
			mac = inner.MACAddress
		}
		subports = append(subports, map[string]any{
			"port_id": s.PortID, "segmentation_type": s.SegmentationType, "segmentation_id": s.SegmentationID,
			"mac_address": mac,
		})
	}
	return map[string]any{"trunk_id": v.ID, "sub_ports": subports}
}

// dropTrunk removes a trunk; its subports are plain ports again.
func (n *neutron) dropTrunk(v *trunk) {
	n.untagSubports(v.Subports)
	delete(n.parents, v.PortID)
	n.trunks.take(v)
}
