package adoption

import (
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/existing"
)

// savePlainText notes each port whose pool sends plain text because the previous controller ignored pool-enable-tls.
// If such a port serves, its pods do not expect TLS. ignored is true if that controller was the last to reconcile the
// Service. The note ends when the pool has TLS, or the port no longer requests it.
func (r *Request) savePlainText(own *existing.Resources, saved stored.ManualSettings, ignored bool) {
	for _, p := range lists.Pointers(r.Ports) {
		key := stored.ManualSettingKey{Name: stored.PlainText, Port: p.Key.String()}
		switch pool := p.ExistingPool(own); {
		case pool == nil:
		case ptr.Deref(pool.Settings.TLSEnabled, false):
			delete(saved, key)
		case ignored && p.RequestedBy[setting.PoolTLS] != "":
			saved[key] = "true"
		}
	}
}
