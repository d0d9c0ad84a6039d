package block

import (
	"underlay/internal/advice"
	"underlay/internal/cloud"
)

// Evacuation returns cloud.Evacuation for a server, with a reset of the volume if its status would make that fail.
func (v Volume) Evacuation(serverID string) advice.Repair {
	if _, attached := v.AttachedTo(serverID); attached && v.Status != StatusInUse && v.Status != StatusReserved {
		return cloud.Evacuation(serverID, v.ID)
	}
	return cloud.Evacuation(serverID)
}
