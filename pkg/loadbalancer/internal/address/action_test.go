package address_test

import (
	"testing"

	"underlay/pkg/loadbalancer/internal/address"
)

// Each case has the facts of later rows, too, so that the order of the rows is tested.
func TestActionFor_Rows(t *testing.T) {
	for name, c := range map[string]struct {
		facts address.Facts
		want  address.Action
	}{
		"on a stranger's port":    {address.Facts{Attachment: address.Elsewhere, Chosen: true, Created: true}, address.Ignore},
		"held by another group":   {address.Facts{Denied: true, Chosen: true, Created: true}, address.Ignore},
		"chosen":                  {address.Facts{Chosen: true, Needed: true, Contested: true}, address.Attach},
		"chosen too early":        {address.Facts{Chosen: true, NotReady: true, Created: true}, address.Hold},
		"needed":                  {address.Facts{Attachment: address.Attached, Needed: true}, address.Hold},
		"not created here":        {address.Facts{Attachment: address.Attached, Contested: true, Retained: true}, address.Detach},
		"contested and idle":      {address.Facts{Created: true, Contested: true, Retained: true}, address.Hold},
		"contested and replaced":  {address.Facts{Attachment: address.Attached, Created: true, Contested: true}, address.Keep},
		"contested, Service gone": {address.Facts{Created: true, Contested: true, CleaningUp: true}, address.Keep},
		"kept on request":         {address.Facts{Created: true, Retained: true}, address.Keep},
		"of no use":               {address.Facts{Attachment: address.Vacated, Created: true}, address.Release},
	} {
		t.Run(name, func(t *testing.T) {
			if got := address.ActionFor(c.facts); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}
