package config_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"underlay/pkg/config"
)

// filesOfDistributions have the keys, the quotes and the blanks with which installers write
// cloud.conf, and the warnings that are right: where a key has no effect, it says so.
var filesOfDistributions = map[string]struct {
	text     string
	warnings []string
}{
	"kops": {`[Global]
auth-url="https://keystone:5000/v3"
username=""
password=""
region="R"
tenant-id=""
tenant-name=""
domain-name=""
domain-id=""
application-credential-id="0b9b8cf1f9a44d0a8f6c8b2f5f0f7f2d"
application-credential-secret="s"

[LoadBalancer]
floating-network-id=6ce06bce-a359-4ec1-a0d0-1636d0721afb
lb-method=ROUND_ROBIN
lb-provider=octavia
use-octavia=true
manage-security-groups=true
enable-ingress-hostname=false
ingress-hostname-suffix=nip.io

create-monitor=yes
monitor-delay=15s
monitor-timeout=10s
monitor-max-retries=3

[BlockStorage]
bs-version=v3
ignore-volume-az=false
ignore-volume-microversion=false

[Networking]
public-network-name=public
address-sort-order=10.0.0.0/8,192.168.0.0/16
`, nil},
	"kubespray": {`[Global]
auth-url="https://keystone:5000/v3"
username="u"
password="p#;'"
region="R"
tenant-id="0b9b8cf1f9a44d0a8f6c8b2f5f0f7f2d"
tenant-name="t"
domain-name="Default"
[LoadBalancer]
enabled=true
create-monitor=True
monitor-delay=1m
monitor-timeout=30s
monitor-max-retries=3
internal-lb=False
[Networking]
ipv6-support-disabled=false
internal-network-name="private"
[Metadata]
search-order="configDrive,metadataService"
[BlockStorage]
node-volume-attach-limit="26"
rescan-on-resize=True
`, nil},
	"kubespray, by domain": {`[Global]
auth-url="https://keystone:5000/v3"
application-credential-id=i
application-credential-secret=s
region="R"
tenant-name="t"
domain-id ="default"
`, []string{"warning cloud.conf:6: [Global] tenant-name: the key has no effect: an application credential has a project of its own; remove the line"}},
	"Magnum": {`[Global]
auth-url=https://keystone:5000/v3
user-id=u
password=p
trust-id=t
region=R
[LoadBalancer]
use-octavia=True
subnet-id=6ce06bce-a359-4ec1-a0d0-1636d0721afb
floating-network-id=6ce06bce-a359-4ec1-a0d0-1636d0721afb
create-monitor=yes
monitor-delay=1m
monitor-timeout=30s
monitor-max-retries=3
[BlockStorage]
bs-version=v2
[Networking]
internal-network-name=private
`, nil},
	"Magnum by Cluster API": {`[Global]
auth-url = "https://keystone:5000/v3"
region = "R"
application-credential-id = "i"
application-credential-secret = "s"
tls-insecure = "false"
[Networking]
[LoadBalancer]
lb-provider = "amphorav2"
lb-method = "ROUND_ROBIN"
create-monitor = "true"
[BlockStorage]
[Metadata]
[Route]
`, nil},
	"Gardener": {`[Global]
auth-url="https://keystone:5000/v3"
domain-name="d"
tenant-name="t"
username="u"
password="p"
region="R"
[LoadBalancer]
create-monitor=true
monitor-delay="60s"
monitor-timeout="30s"
monitor-max-retries=5
lb-version="v2"
lb-provider="ovn"
lb-method="SOURCE_IP_PORT"
manage-security-groups=true
floating-network-id="6ce06bce-a359-4ec1-a0d0-1636d0721afb"
floating-subnet="fip-*"
[LoadBalancerClass "default"]
floating-subnet-tags="a,b"
[LoadBalancerClass "private"]
subnet-id="6ce06bce-a359-4ec1-a0d0-1636d0721afb"
[Networking]
address-sort-order="10.0.0.0/8"
[Metadata]
request-timeout=5m
search-order="configDrive,metadataService"
[Route]
router-id="6ce06bce-a359-4ec1-a0d0-1636d0721afb"
[BlockStorage]
rescan-on-resize=true
`, nil},
	"Cluster API": {`[Global]
auth-url=https://keystone:5000/v3
application-credential-id="i"
application-credential-secret="s"
region="R"
tls-insecure=false

[LoadBalancer]
[Networking]
public-network-name="public"
`, nil},
	"RKE2": {`[Global]
auth-url = https://keystone:5000/v3
application-credential-name = n
application-credential-id = i
application-credential-secret = s
region = R
tenant-id = t
[LoadBalancer]
use-octavia = true
manage-security-groups = true
[BlockStorage]
ignore-volume-az = true
trust-device-path = false
`, []string{"warning cloud.conf:7: [Global] tenant-id: the key has no effect: an application credential has a project of its own; remove the line"}},
	"KubeOne before it is filled in": {`[Global]
auth-url=https://keystone:5000/v3
username=<USER>
password=<PASSWORD>
tenant-id=t
domain-name=DEFAULT
region=R

[LoadBalancer]
[BlockStorage]
`, []string{
		`warning cloud.conf:3: [Global] username: the value "<USER>" looks like a placeholder, but variables and templates are not expanded; write username=… with the value itself`,
		`warning cloud.conf:4: [Global] password: the value looks like a placeholder, but variables and templates are not expanded; write password=… with the value itself`}},
}

func TestFilesOfDistributions(t *testing.T) {
	for name, test := range filesOfDistributions {
		_, report := read(test.text)
		if diff := cmp.Diff(test.warnings, lines(report, config.Warning)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

// TestOpenShift writes where its operator keeps the credentials, beside a clouds.yaml.
func TestOpenShift(t *testing.T) {
	env, dir := environment(t, nil, map[string]string{"clouds.yaml": strings.ReplaceAll(cloudsYAML, "two:", "openstack:")})
	env.Dir, env.InspectOnly = dir, true
	_, report := config.Read(strings.NewReader(`[Global]
secret-name = openstack-credentials
secret-namespace = kube-system
kubeconfig-path =
use-clouds = true
clouds-file = /etc/openstack/secret/clouds.yaml
cloud = openstack
region = R

[BlockStorage]
trust-device-path = /dev/sdb1
ignore-volume-az = yes

[LoadBalancer]
max-shared-lb = 1
manage-security-groups = true
`), "cloud.conf", env)
	expect(t, report, dir, nil)
}
