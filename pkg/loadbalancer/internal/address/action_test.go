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
		"on a stranger's port":    {address.Facts{Place: address.Elsewhere, Chosen: true, Created: true}, address.Ignore},
		"held by another group":   {address.Facts{Denied: true, Chosen: true, Created: true}, address.Ignore},
		"chosen":                  {address.Facts{Chosen: true, Needed: true, Contested: true}, address.Attach},
		"chosen too early":        {address.Facts{Chosen: true, Early: true, Created: true}, address.Hold},
		"needed":                  {address.Facts{Place: address.Attached, Needed: true}, address.Hold},
		"not created here":        {address.Facts{Place: address.Attached, Contested: true, Kept: true}, address.Detach},
		"contested and idle":      {address.Facts{Created: true, Contested: true, Kept: true}, address.Hold},
		"contested and replaced":  {address.Facts{Place: address.Attached, Created: true, Contested: true}, address.Keep},
		"contested, Service gone": {address.Facts{Created: true, Contested: true, Leaving: true}, address.Keep},
		"kept on request":         {address.Facts{Created: true, Kept: true}, address.Keep},
		"of no use":               {address.Facts{Place: address.Vacated, Created: true}, address.Release},
	} {
		t.Run(name, func(t *testing.T) {
			if got := address.ActionFor(c.facts); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}
