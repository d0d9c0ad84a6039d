package app

import (
	"strings"
	"testing"

	"k8s.io/cloud-provider/app"
	"k8s.io/cloud-provider/names"
	cliflag "k8s.io/component-base/cli/flag"
)

// upstreamFlags are the flags of openstack-cloud-controller-manager on the main branch of
// kubernetes/cloud-provider-openstack (8e2fa0012): those of k8s.io/cloud-provider v0.37, and --user-agent.
const upstreamFlags = `
allocate-node-cidrs allow-untagged-cloud authentication-kubeconfig authentication-skip-lookup
authentication-token-webhook-cache-ttl authentication-tolerate-lookup-failure authorization-always-allow-paths
authorization-kubeconfig authorization-webhook-cache-authorized-ttl authorization-webhook-cache-unauthorized-ttl
bind-address cert-dir cidr-allocator-type client-ca-file cloud-config cloud-provider cluster-cidr cluster-name
concurrent-node-lifecycle-syncs concurrent-node-status-updates concurrent-node-syncs concurrent-service-syncs
configure-cloud-routes contention-profiling controller-start-interval controllers disable-http2-serving
enable-leader-migration external-cloud-volume-plugin feature-gates help http2-max-streams-per-connection
kube-api-burst kube-api-content-type kube-api-qps kubeconfig leader-elect leader-elect-lease-duration
leader-elect-renew-deadline leader-elect-resource-lock leader-elect-resource-name leader-elect-resource-namespace
leader-elect-retry-period leader-migration-config log-flush-frequency log-text-info-buffer-size log-text-split-stream
logging-format master min-resync-period node-monitor-period node-status-update-frequency node-sync-period
permit-address-sharing permit-port-sharing profiling requestheader-allowed-names requestheader-client-ca-file
requestheader-extra-headers-prefix requestheader-group-headers requestheader-uid-headers
requestheader-username-headers route-reconciliation-period secure-port tls-cert-file tls-cipher-suites
tls-curve-preferences tls-min-version tls-private-key-file tls-sni-cert-key use-service-account-credentials user-agent
v version vmodule webhook-bind-address webhook-cert-dir webhook-disable-http2-serving webhook-secure-port
webhook-tls-cert-file webhook-tls-cipher-suites webhook-tls-curve-preferences webhook-tls-min-version
webhook-tls-private-key-file webhook-tls-sni-cert-key webhooks`

// Upstream leaves its flags to the framework, so a flag has the same effect if it is the framework's here too.
func TestUpstreamFlags_WorkOrWarn(t *testing.T) {
	ours := NewCommand(nil).Flags()
	framework := app.NewCloudControllerManagerCommand(frameworkDefaults(), nil, app.DefaultInitFuncConstructors,
		names.CCMControllerAliases(), cliflag.NamedFlagSets{}, nil).Flags()
	for name := range strings.FieldsSeq(upstreamFlags) {
		switch flag := ours.Lookup(name); {
		case flag == nil:
			t.Errorf("--%s is missing", name)
		case framework.Lookup(name) == nil && !OwnFlags()[name] && flag.Deprecated == "":
			t.Errorf("--%s is neither handled nor deprecated", name)
		}
	}
}
