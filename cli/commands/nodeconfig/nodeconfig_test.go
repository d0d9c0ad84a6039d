package nodeconfig

import (
	"encoding/base64"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	ignition "github.com/coreos/ignition/v2/config/v3_4"
	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func ranges(name string, cidrs ...string) []Range {
	var all []Range
	for _, cidr := range cidrs {
		all = append(all, Range{name, netip.MustParsePrefix(cidr)})
	}
	return all
}

func dualStack() Settings {
	return Settings{
		Pods:    ranges("pods", "10.244.0.0/16", "fd44::/56"),
		Network: Network{Subnets: ranges("nodes", "10.0.0.0/24", "10.0.1.0/24", "fd00::/64"), MTUs: []int{1442}},
	}
}

func controlPlane(t *testing.T) Node {
	t.Helper()
	s := dualStack()
	s.Image = "example.org/ccm:v1"
	s.ClusterName = "a: #{{b"
	s.CloudConf = "[Global]\r\npassword={#${x}\xff"
	node, err := Build(s)
	check(t, err)
	return node
}

func contents(node Node) map[string]string {
	all := map[string]string{}
	for _, file := range node.allFiles() {
		all[file.Path] = file.Content
	}
	return all
}

func decode(t *testing.T, encoded string) string {
	t.Helper()
	content, err := base64.StdEncoding.DecodeString(encoded)
	check(t, err)
	return string(content)
}

func TestBuild_FollowsSettings(t *testing.T) {
	for name, c := range map[string]struct {
		change        func(*Settings)
		want, without string
	}{
		"several subnets": {func(*Settings) {}, "{ 10.244.0.0/16, 10.0.0.0/24, 10.0.1.0/24 } masquerade", privateFolder},
		"IPv4 only":       {func(s *Settings) { s.Pods = s.Pods[:1] }, "--node-ip=0.0.0.0\n", "net.ipv6"},
		"IPv6 only":       {func(s *Settings) { s.Pods = s.Pods[1:] }, "{ fd44::/56, fd00::/64 } masquerade", "table ip pods"},
		"IPv6 first":      {func(s *Settings) { slices.Reverse(s.Pods) }, "--node-ip=::\n", "0.0.0.0\n"},
		"MTU of network":  {func(*Settings) {}, `"mtu": 1442`, "\nLIMIT=true"},
		"MTU of flag":     {func(s *Settings) { s.MTU = 1400 }, "MTU=1400\nLIMIT=true", "1442"},
		"MTUs differ":     {func(s *Settings) { s.Network.MTUs = []int{9000, 1450} }, "MTU=1450\nLIMIT=true", "9000"},
		"MTU unknown":     {func(s *Settings) { s.Network.MTUs = nil }, "MTU=1500\nLIMIT=false", "1442"},
		"static pod":      {func(s *Settings) { s.Image = "ccm" }, "Z " + privateFolder + " - 65532 65532", CloudConfPath},
	} {
		s := dualStack()
		c.change(&s)
		node, err := Build(s)
		check(t, err)
		got := ""
		for path, content := range contents(node) {
			got += path + "\n" + content
		}
		if !strings.Contains(got, c.want) || strings.Contains(got, c.without) {
			t.Errorf("%s: want %q without %q, got:\n%s", name, c.want, c.without, got)
		}
	}
}

func TestBuild_Refuses(t *testing.T) {
	for want, change := range map[string]func(*Settings){
		"pods 10.0.0.0/8 overlaps nodes 10.0.1.0/24":        func(s *Settings) { s.Pods = ranges("pods", "10.0.0.0/8") },
		"pods fd44::/56 overlaps services fd44::/112":       func(s *Settings) { s.Services = ranges("services", "fd44::/112") },
		"services 10.0.0.0/25 overlaps nodes 10.0.0.0/24":   func(s *Settings) { s.Services = ranges("services", "10.0.0.0/25") },
		"pods 10.244.0.0/16 overlaps storage 10.244.9.0/24": func(s *Settings) { s.Network.Neighbors = ranges("storage", "10.244.9.0/24") },
		"nodes 10.0.0.0/16 overlaps nodes 10.0.1.0/24":      func(s *Settings) { s.Network.Subnets = ranges("nodes", "10.0.0.0/16", "10.0.1.0/24") },
		"fd44::/56: the nodes have no subnet":               func(s *Settings) { s.Network.Subnets = s.Network.Subnets[:1] },
		"one CIDR for each address family":                  func(s *Settings) { s.Pods = ranges("pods", "10.1.0.0/16", "10.2.0.0/16") },
		"specify the pods' range":                           func(s *Settings) { s.Pods = nil },
		"is 1279, but must be from 1280":                    func(s *Settings) { s.MTU = 1279 },
		"is 65536, but":                                     func(s *Settings) { s.MTU = 65536 },
		"--mtu 1500 is more than the 1442":                  func(s *Settings) { s.MTU = 1500 },
		"not the name of an image":                          func(s *Settings) { s.Image = "a\nb" },
	} {
		s := dualStack()
		change(&s)
		if _, err := Build(s); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestBuild_StaticPod(t *testing.T) {
	pod, err := yaml.YAMLToJSONStrict([]byte(contents(controlPlane(t))[StaticPodPath]))
	check(t, err)
	for _, want := range []string{`"image":"example.org/ccm:v1"`, `"--cluster-cidr=10.244.0.0/16,fd44::/56"`, `"--cluster-name=a: #{{b"`, privateFolder} {
		if !strings.Contains(string(pod), want) {
			t.Errorf("the pod lacks %s: %s", want, pod)
		}
	}
}

func TestSettings_Warnings(t *testing.T) {
	for want, change := range map[string]func(*Settings){
		"family of nodes fd00::/64":                func(s *Settings) { s.Pods = s.Pods[:1] },
		"10.96.0.0/12 overlaps pods 10.100.0.0/16": func(s *Settings) { s.Pods = ranges("pods", "10.100.0.0/16", "fd44::/56") },
		"has credentials":                          func(s *Settings) { s.CloudConf = "[Global]" },
	} {
		s := dualStack()
		change(&s)
		if got := s.Warnings(); len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("got %q, want only %q", got, want)
		}
	}
}

func TestParseRanges_Canonical(t *testing.T) {
	got, err := ParseRanges("--x", []string{"10.0.0.7/24", " 10.0.0.0/24", "FD00::/64"})
	if !slices.Equal(got, ranges("--x", "10.0.0.0/24", "fd00::/64")) {
		t.Errorf("got %v, %v", got, err)
	}
	for _, value := range []string{"", "10.0.0.1", "::ffff:10.0.0.0/120"} {
		if _, err := ParseRanges("--x", []string{value}); err == nil {
			t.Errorf("%q was accepted", value)
		}
	}
}

func TestCloudInit_SameFiles(t *testing.T) {
	node := controlPlane(t)
	text, err := node.CloudInit("a test")
	check(t, err)
	var config struct {
		Files []struct{ Path, Content, Encoding string } `json:"write_files"`
	}
	check(t, yaml.Unmarshal(text, &config))
	got := map[string]string{}
	for _, file := range config.Files {
		if file.Encoding == "base64" {
			file.Content = decode(t, file.Content)
		}
		got[file.Path] = file.Content
	}
	if diff := cmp.Diff(contents(node), got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// Cluster API's preKubeadmCommands takes only strings.
func TestCloudInit_CommandsAreStrings(t *testing.T) {
	text, err := Node{Files: []Entry{{Path: "/etc/it's $HOME", User: 7}}}.CloudInit("a test")
	check(t, err)
	var config struct {
		Commands []string `json:"runcmd"`
	}
	check(t, yaml.Unmarshal(text, &config))
	if want := `chown 7:0 '/etc/it'\''s $HOME'`; config.Commands[0] != want {
		t.Errorf("got %q, want %s first", config.Commands, want)
	}
}

func TestUserData_FitsNova(t *testing.T) {
	s := dualStack()
	s.Image, s.OnLink, s.CloudConf = "example.org/ccm:v1", &OnLink{}, strings.Repeat("#", 1000)
	node, err := Build(s)
	check(t, err)
	cloudInit, err := node.CloudInit("a test")
	check(t, err)
	ignitionText, err := node.Ignition()
	check(t, err)
	for format, text := range map[string][]byte{"cloud-init": cloudInit, "Ignition": ignitionText} {
		size := base64.StdEncoding.EncodedLen(len(text))
		t.Logf("%s: %d bytes in base64", format, size)
		if size > maxUserData {
			t.Errorf("%s: Nova takes only %d bytes", format, maxUserData)
		}
	}
}

func TestIgnition_Valid(t *testing.T) {
	node := controlPlane(t)
	text, err := node.Ignition()
	check(t, err)
	config, report, err := ignition.Parse(text)
	if err != nil || len(report.Entries) > 0 {
		t.Fatalf("%v: %s", err, report.String())
	}
	for i, want := range node.Files {
		got := config.Storage.Files[i]
		content := decode(t, strings.TrimPrefix(*got.Contents.Source, "data:;base64,"))
		if content != want.Content || *got.Mode != int(want.Mode) {
			t.Errorf("%s: got mode %o and %q", want.Path, *got.Mode, content)
		}
	}
}

func TestUserData_NoTemplateSyntax(t *testing.T) {
	cloudInit, err := controlPlane(t).CloudInit("a test")
	check(t, err)
	ignitionText, err := controlPlane(t).Ignition()
	check(t, err)
	for _, opening := range []string{"{{", "{%", "{#", "${", "%{"} {
		if strings.Contains(string(cloudInit)+string(ignitionText), opening) {
			t.Errorf("the user data has %s", opening)
		}
	}
}

func TestWriteFolder_Twice(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new")
	node := controlPlane(t)
	check(t, node.WriteFolder(dir))
	check(t, os.Chmod(dir+CloudConfPath, 0o644))
	check(t, node.WriteFolder(dir))
	files := contents(node)
	files[unitFolder+"multi-user.target.wants/pods-mtu.service"] = files[unitFolder+"pods-mtu.service"]
	for path, want := range files {
		got, err := os.ReadFile(dir + path)
		if want == "" || string(got) != want {
			t.Errorf("%s: got %q, %v", path, got, err)
		}
	}
	for _, path := range []string{privateFolder, CloudConfPath} {
		info, err := os.Stat(dir + path)
		check(t, err)
		if info.Mode()&0o077 != 0 {
			t.Errorf("%s is open to others: %s", path, info.Mode())
		}
	}
}

func TestWriteFolder_StaysInside(t *testing.T) {
	dir := t.TempDir()
	check(t, os.Symlink(t.TempDir(), filepath.Join(dir, "etc")))
	if controlPlane(t).WriteFolder(dir) == nil {
		t.Error("wrote through a link that leaves the folder")
	}
}

func TestChooseSubnets_WholeNetworks(t *testing.T) {
	cidr := netip.MustParsePrefix
	all := []Subnet{
		{ID: "p", NetworkID: "public", CIDR: cidr("203.0.113.0/24"), Unlikely: true},
		{ID: "a6", Name: "six", NetworkID: "a", CIDR: cidr("fd00::/64")},
		{ID: "a4", Name: "nodes", NetworkID: "a", CIDR: cidr("10.0.0.0/24")},
		{ID: "b4", Name: "nodes", NetworkID: "b", CIDR: cidr("10.0.1.0/24")},
	}
	for _, c := range []struct {
		seen                 []Subnet
		names, want, wantErr string
	}{
		{all[:3], "", "a4 a6", ""},
		{all, "six", "a4 a6", ""},
		{all, "10.0.1.0/24 a4 a6", "a4 b4 a6", ""},
		{all, "p", "p", ""},
		{all, "", "", "--subnet b4"},
		{all, "nodes", "", `several networks have a subnet "nodes"`},
		{all, "other", "", `no subnet "other"`},
		{nil, "", "", "create one"},
	} {
		chosen, err := ChooseSubnets(c.seen, strings.Fields(c.names))
		var got []string
		for _, subnet := range chosen {
			got = append(got, subnet.ID)
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%q: got %v, %v, want %s", c.names, got, err, c.want)
		}
		refused := err != nil && strings.Contains(err.Error(), c.wantErr)
		if c.wantErr != "" && !refused {
			t.Errorf("%q: got %v, want %s", c.names, err, c.wantErr)
		}
	}
}
