package session

import (
	"encoding/json"
	"testing"
)

func TestRights_RoleHolder(t *testing.T) {
	for want, token := range map[string]string{
		"member":  `{"user": {"id": "member"}}`,
		"trustor": `{"user": {"id": "trustee"}, "OS-TRUST:trust": {"impersonation": false, "trustor_user": {"id": "trustor"}, "trustee_user": {"id": "trustee"}}}`,
	} {
		var r rights
		if err := json.Unmarshal([]byte(token), &r); err != nil {
			t.Fatal(err)
		}
		if got := r.roleHolder(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
