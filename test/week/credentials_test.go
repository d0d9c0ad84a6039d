package week

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"

	"underlay/pkg/config"
	simulator "underlay/sandbox/openstack"
)

// accessRules names the files with the rules of the controller manager and of the CSI driver.
type accessRules struct{ manager, driver []string }

const examples = "../../manifests/examples/"

var (
	currentRules = accessRules{
		manager: []string{examples + "access-rules.json", examples + "access-rules-tls.json"},
		driver:  []string{examples + "access-rules-csi.json", examples + "access-rules-csi-encryption.json"},
	}
	// Access rules are immutable, so an upgraded cluster still has releasedRules.
	releasedRules = accessRules{
		manager: []string{"testdata/access-rules-0.5.0.json", "testdata/access-rules-tls-0.5.0.json"},
		driver:  []string{"../openstack/scenario/testdata/access-rules-csi-0.5.0.json", "testdata/access-rules-csi-encryption-0.5.0.json"},
	}
)

// newConfigFile returns a cloud.conf with a new application credential, followed by the lines.
func (c *cluster) newConfigFile(ruleFiles []string, lines ...string) string {
	var spec simulator.ApplicationCredentialSpec
	for _, file := range ruleFiles {
		text, err := os.ReadFile(file)
		must(c.t, err)
		var rules []simulator.AccessRule
		must(c.t, json.Unmarshal(text, &rules))
		spec.AccessRules = append(spec.AccessRules, rules...)
	}
	credential := c.cloud.AddApplicationCredential(spec)
	return fmt.Sprintf("[Global]\nauth-url=%s\napplication-credential-id=%s\napplication-credential-secret=%q\n%s\n",
		simulator.IdentityURL(simulator.Endpoint), credential.ID, credential.Secret, strings.Join(lines, "\n"))
}

func (c *cluster) readConfig(text string) *config.Config {
	cfg, report := config.Read(strings.NewReader(text), "cloud.conf", config.Env{})
	must(c.t, report.Err())
	return cfg
}
