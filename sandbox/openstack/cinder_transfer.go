package openstack

import "net/http"

// Transfers of a volume to another project, as cinder/api/contrib/volume_transfer.py and cinder/transfer/api.py have
// them. They can be created and cancelled; accepting one is not simulated.

const cinderAwaitingTransfer = "awaiting-transfer"

func (c *cinder) registerTransfers(t routeTable) {
	c.on(t, "POST /os-volume-transfer", 0, http.StatusAccepted, c.createTransfer)
	c.on(t, "DELETE /os-volume-transfer/{id}", 0, http.StatusAccepted, c.deleteTransfer)
}

func (c *cinder) createTransfer(r *request) (any, error) {
	var wanted struct {
		VolumeID string `json:"volume_id"`
	}
	if err := r.decode("transfer", &wanted); err != nil || wanted.VolumeID == "" {
		return nil, badCinderField("transfer", "'volume_id' is a required property")
	}
	v, err := c.volume(r, wanted.VolumeID)
	if err != nil {
		return nil, err
	}
	if v.Status != cinderAvailable {
		return nil, invalidVolume("status must be available")
	}
	v.transferID = newID()
	c.transitionTo(v, cinderAwaitingTransfer)
	return map[string]any{"transfer": map[string]any{"id": v.transferID, "volume_id": v.ID, "auth_key": newHexID()[:16]}}, nil
}

func (c *cinder) deleteTransfer(r *request) (any, error) {
	for _, v := range c.volumes.rows {
		visible := r.Token.Admin || r.Token.ProjectID == v.ProjectID
		if !visible || v.transferID != r.Vars["id"] {
			continue
		}
		if v.transferID = ""; v.Status == cinderAwaitingTransfer {
			c.transitionTo(v, cinderAvailable)
		}
		return accepted(nil)
	}
	return nil, cinderErrorf(http.StatusNotFound, "Transfer ", r.Vars["id"], " could not be found.")
}
