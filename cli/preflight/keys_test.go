package preflight_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"underlay/pkg/config"
	simulator "underlay/sandbox/openstack"
)

// absent is the ID, and the name, of nothing.
const absent = "11111111-1111-4111-8111-111111111111"

// naming says how a key names an object of the cloud.
type naming struct {
	// right creates the object, and returns the key's value.
	right func(*project) string
	// wrong is a value that names nothing; default absent.
	wrong string
	// with are the further lines that a key of [Global] needs, in place of the usual user and project.
	with string
}

func is(value string) func(*project) string { return func(*project) string { return value } }

const (
	user           = "username=demo\npassword=simulated\n"
	userAndProject = user + "tenant-name=demo\n"
)

func memberID(p *project) string {
	return p.AddUser(simulator.UserSpec{Name: "demo", Password: "simulated", ProjectName: "demo"}).ID
}

func newCredential(p *project) simulator.ApplicationCredential {
	return p.AddApplicationCredential(simulator.ApplicationCredentialSpec{Name: "ours", Secret: "secret"})
}

func nodesSubnet(p *project) string { return p.Nodes.SubnetIDs[0] }

// namings has every key that names an object, in whichever section.
var namings = map[string]naming{
	"region":             {right: is("RegionOne"), with: userAndProject},
	"user-id":            {right: memberID, with: "password=simulated\ntenant-name=demo\n"},
	"username":           {right: is("demo"), with: "password=simulated\ntenant-name=demo\n"},
	"user-domain-id":     {right: is("default"), with: userAndProject},
	"user-domain-name":   {right: is("Default"), with: userAndProject},
	"domain-id":          {right: is("default"), with: userAndProject},
	"domain-name":        {right: is("Default"), with: userAndProject},
	"tenant-id":          {right: func(p *project) string { return p.ProjectID() }, with: user},
	"tenant-name":        {right: is("demo"), with: user},
	"tenant-domain-id":   {right: is("default"), with: userAndProject},
	"tenant-domain-name": {right: is("Default"), with: userAndProject},
	"application-credential-id": {
		right: func(p *project) string { return newCredential(p).ID }, with: "application-credential-secret=secret\n",
	},
	"application-credential-name": {
		right: func(p *project) string { return newCredential(p).Name }, with: "username=demo\napplication-credential-secret=secret\n",
	},
	"trust-id":   {right: func(p *project) string { return p.trust().ID }, with: "trustee-id=TRUSTEE\ntrustee-password=secret\n"},
	"trustee-id": {right: func(p *project) string { return p.trust().TrusteeID }, with: "trust-id=TRUST_ID\ntrustee-password=secret\n"},

	"public-network-name":   {right: is("public")},
	"internal-network-name": {right: is("nodes")},
	"router-id":             {right: func(p *project) string { return p.RouterID }},

	"lb-provider":         {right: is("amphora"), wrong: "f5"},
	"flavor-id":           {right: func(p *project) string { return p.AddLoadBalancerFlavor("small", "amphora") }},
	"availability-zone":   {right: func(p *project) string { p.AddLoadBalancerZone("az1"); return "az1" }},
	"subnet-id":           {right: nodesSubnet},
	"member-subnet-id":    {right: nodesSubnet},
	"network-id":          {right: func(p *project) string { return p.Nodes.ID }},
	"floating-network-id": {right: func(p *project) string { return p.External.ID }},
	"floating-subnet-id":  {right: func(p *project) string { return p.External.SubnetIDs[0] }},
	"floating-subnet":     {right: is("pub*")},
	// The simulated subnets have no tags.
	"floating-subnet-tags": {right: is("!gold"), wrong: "gold"},
	"default-tls-container-ref": {
		right: func(p *project) string { return simulator.Endpoint + p.AddSecret("web", []byte("p12")) },
		wrong: simulator.Endpoint + "/key-manager/v1/containers/" + absent,
	},
}

// namesNoObject has the keys of free text that name nothing in the cloud.
var namesNoObject = map[string]string{
	"auth-url":    "the cloud itself, which the login asks",
	"clouds-file": "a local file, which the configuration reads",
	"cloud":       "an entry of that file",
	"lb-version":  "only v2 exists",
	"tags":        "they are written, not found",
}

func (p *project) trust() simulator.Trust {
	p.lastTrust = p.AddTrust("trustee", "secret")
	return p.lastTrust
}

// mayNameObject reports whether the values of a key are open enough to name an object. A key of a new kind may.
func mayNameObject(key *config.Key) bool {
	closed := []config.Kind{config.Bool, config.Int, config.Duration, config.Words, config.File, config.CIDRs, config.Labels, config.Domain}
	if key.Kind == config.Enum {
		return key.Open
	}
	if key.Method == config.ByOIDC {
		return false // the login itself fails without its objects
	}
	return key.Retired == "" && !key.Secret && !slices.Contains(closed, key.Kind)
}

// headers returns the ways to begin a section.
func headers(s *config.Section) []string {
	unnamed, named := "["+s.Name+"]", "["+s.Name+` "other"]`
	return map[config.Naming][]string{config.Unnamed: {unnamed}, config.MayName: {unnamed, named}, config.MustName: {named}}[s.Naming]
}

// complaints checks a cloud.conf with one key, and returns the results that are neither ok nor skipped.
func complaints(t *testing.T, header, key string, n naming, wrong bool) []string {
	t.Helper()
	got := check(t, func(p *project) {
		value := n.right(p)
		if wrong {
			value = absent
		}
		if wrong && n.wrong != "" {
			value = n.wrong
		}
		conf := fmt.Sprintf("%s\n%s=%s\n", header, key, value)
		if n.with != "" {
			with := strings.NewReplacer("TRUSTEE", p.lastTrust.TrusteeID, "TRUST_ID", p.lastTrust.ID).Replace(n.with)
			conf += "auth-url=" + simulator.IdentityURL(simulator.Endpoint) + "\n" + with
		}
		if header != "[Global]" {
			conf = p.CloudConf(simulator.Endpoint) + conf
		}
		var report config.Report
		if p.Config, report = config.Read(strings.NewReader(conf), "cloud.conf", config.Env{}); report.Err() != nil {
			t.Errorf("%v in\n%s", report.Err(), conf)
		}
		p.ClusterCIDRs = nil
		p.Config.LoadBalancer.ManageSecurityGroups = true
	})
	return slices.DeleteFunc(strings.Split(got, "\n"), func(line string) bool {
		return !strings.Contains(line, " fails ") && !strings.Contains(line, " warning ") && !strings.Contains(line, " unknown ")
	})
}

func TestKeys_EveryNamedObjectIsLookedUp(t *testing.T) {
	unused := map[string]bool{}
	for name := range namings {
		unused[name] = true
	}
	for _, section := range config.Sections() {
		for _, key := range section.Keys {
			n, names := namings[key.Name]
			delete(unused, key.Name)
			if !names {
				if mayNameObject(&key) && namesNoObject[key.Name] == "" {
					t.Errorf("[%s] %s may name an object: look it up in objects.go and add it to namings, or add it to namesNoObject", section.Name, key.Name)
				}
				continue
			}
			for _, header := range headers(&section) {
				t.Run(header+" "+key.Name, func(t *testing.T) {
					if got := complaints(t, header, key.Name, n, false); len(got) > 0 {
						t.Errorf("with an object that exists: %q", got)
					}
					if got := complaints(t, header, key.Name, n, true); len(got) != 1 || strings.Contains(got[0], " unknown ") {
						t.Errorf("with one that does not: got %q, want one failure or warning", got)
					}
				})
			}
		}
	}
	if len(unused) > 0 {
		t.Errorf("no section has %v", unused)
	}
}
