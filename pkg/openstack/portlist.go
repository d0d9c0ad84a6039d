package openstack

import (
	"slices"
	"sync"

	"underlay/internal/neutron"
)

// portList is one read of ports plus the updates since then. It is immutable; the zero value is empty.
//
// Updates are applied lazily, on the next access: a thousand writes between two reads cost a thousand small records and
// one copy, not a thousand copies.
type portList struct{ latest *portVersion }

// portVersion is one state of a portList: the previous state plus one updated port.
type portVersion struct {
	lock *sync.Mutex // shared by all versions of one read
	// table is nil until this version is first accessed. Until then, previous and update define it.
	table    *portTable
	previous *portVersion
	update   neutron.Port
}

// portTable holds the ports of one read. It is immutable.
type portTable struct {
	ports []neutron.Port
	index map[string]int // by port id
}

// newPortList returns a list of the ports, which must have distinct IDs. It takes ownership of the slice. Each trunk
// subport gets the ID and the device ID of its parent.
func newPortList(ports []neutron.Port, parents trunkParents) portList {
	table := &portTable{ports: ports, index: make(map[string]int, len(ports))}
	for i := range ports {
		if parent, found := parents[ports[i].ID]; found {
			ports[i].TrunkParent, ports[i].DeviceID = parent.id, parent.deviceID
		}
		table.index[ports[i].ID] = i
	}
	return portList{&portVersion{lock: &sync.Mutex{}, table: table}}
}

// trunkParents are the parent ports of trunks, by the ID of a subport.
type trunkParents map[string]trunkParent

type trunkParent struct{ id, deviceID string }

func (parents trunkParents) add(port *neutronPort) {
	if port.TrunkDetails == nil {
		return
	}
	for _, sub := range port.TrunkDetails.SubPorts {
		parents[sub.PortID] = trunkParent{port.ID, port.DeviceID}
	}
}

// interner deduplicates the strings that most ports in a list have in common, to save memory.
type interner map[string]string

func (known interner) compact(port *neutron.Port) {
	known.intern(&port.NetworkID)
	known.intern(&port.DeviceOwner)
	for i := range port.FixedIPs {
		known.intern(&port.FixedIPs[i].SubnetID)
	}
	for i := range port.SecurityGroupIDs {
		known.intern(&port.SecurityGroupIDs[i])
	}
}

func (known interner) intern(text *string) {
	if first, found := known[*text]; found {
		*text = first
		return
	}
	known[*text] = *text
}

// with returns a list in which one port is updated. The update has no effect if the list has a later revision of the
// port, or does not contain the port. The next read from Neutron adds a missing port.
func (l portList) with(port neutron.Port) portList {
	if l.latest == nil {
		return l
	}
	return portList{&portVersion{lock: l.latest.lock, previous: l.latest, update: port}}
}

// table returns the list with all updates applied.
func (l portList) table() *portTable {
	if l.latest == nil {
		return &portTable{}
	}
	l.latest.lock.Lock()
	defer l.latest.lock.Unlock()
	var updates []neutron.Port // the newest first
	at := l.latest
	for ; at.table == nil; at = at.previous {
		updates = append(updates, at.update)
	}
	if len(updates) > 0 {
		l.latest.table = at.table.with(updates)
		l.latest.previous, l.latest.update = nil, neutron.Port{}
	}
	return l.latest.table
}

// with returns a copy of the table with the updates applied. They must be ordered newest first. A trunk subport keeps
// the device ID of its parent, because Neutron does not set a subport's device_id, and most users leave it empty.
func (t *portTable) with(updates []neutron.Port) *portTable {
	next := &portTable{ports: slices.Clone(t.ports), index: t.index}
	for _, port := range slices.Backward(updates) {
		at, known := next.index[port.ID]
		if !known || next.ports[at].Revision > port.Revision {
			continue
		}
		if before := &next.ports[at]; before.TrunkParent != "" {
			port.TrunkParent, port.DeviceID = before.TrunkParent, before.DeviceID
		}
		next.ports[at] = port
	}
	return next
}
