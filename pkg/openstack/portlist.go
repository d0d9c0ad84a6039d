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
type portList struct{ at *portVersion }

// portVersion is the list after one more update.
type portVersion struct {
	lock *sync.Mutex // shared by all versions of one read
	// table is set once it has been built; until then the version consists of learned and before.
	table   *portTable
	before  *portVersion
	learned neutron.Port
}

// portTable holds the ports of one read. It is immutable.
type portTable struct {
	ports []neutron.Port
	index map[string]int // by port id
}

// newPortList takes ownership of the ports, which are distinct.
func newPortList(ports []neutron.Port, parents trunkParents) portList {
	created := &portTable{ports: ports, index: make(map[string]int, len(ports))}
	for i := range ports {
		if parent, found := parents[ports[i].ID]; found {
			ports[i].TrunkParent, ports[i].DeviceID = parent.id, parent.deviceID
		}
		created.index[ports[i].ID] = i
	}
	return portList{&portVersion{lock: &sync.Mutex{}, table: created}}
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

// interner lets the ports of a list share the texts that most of them repeat.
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

// with returns the list with one port updated, unless the list has a later revision of it or does not have the port
// yet; the next read adds it.
func (l portList) with(port neutron.Port) portList {
	if l.at == nil {
		return l
	}
	return portList{&portVersion{lock: l.at.lock, before: l.at, learned: port}}
}

// table returns the list with all updates applied.
func (l portList) table() *portTable {
	if l.at == nil {
		return &portTable{}
	}
	l.at.lock.Lock()
	defer l.at.lock.Unlock()
	var learned []neutron.Port // the newest first
	at := l.at
	for ; at.table == nil; at = at.before {
		learned = append(learned, at.learned)
	}
	if len(learned) > 0 {
		l.at.table = at.table.with(learned)
		l.at.before, l.at.learned = nil, neutron.Port{}
	}
	return l.at.table
}

// with returns a copy with the updates applied, which are given newest first. Neutron leaves the device_id of a subport
// to users, who mostly leave it empty.
func (t *portTable) with(learned []neutron.Port) *portTable {
	next := &portTable{ports: slices.Clone(t.ports), index: t.index}
	for _, port := range slices.Backward(learned) {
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
