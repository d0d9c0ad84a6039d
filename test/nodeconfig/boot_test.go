package nodeconfig_test

import (
	"fmt"
	"path/filepath"
	"testing"

	"underlay/internal/testing/skip"
)

// needBoot ends a test without the programs of testdata/machine.sh.
func needBoot(t *testing.T) {
	t.Helper()
	skip.Program(t, "nodes", "systemd", "/lib/systemd/systemd-sysctl")
	skip.Program(t, "nodes", "containernetworking-plugins", "/usr/lib/cni/ptp")
	for _, program := range []string{"curl", "jq", "python3"} {
		skip.Program(t, "nodes", program, program)
	}
}

func TestReboot_FollowsCIDRAndMTU(t *testing.T) {
	needBoot(t)
	for name, config := range map[string]string{
		"default folder": "version = 2\n",
		"other folder":   "version = 2\n" + cri + ".cni]\nconf_dir = \"/etc/cni/other\"\n",
		"no version":     "[plugins.cri.cni]\nbin_dir = \"/usr/lib/cni\"\n",
	} {
		eachContainerd(t, name, func(t *testing.T, m machine) {
			m.write(configFile, config)
			contains(t, m.run("boot 1442; start_containerd 10.244.1.0/24; start_pod"), "mtu 1442", "inet 10.244.1.2/")
			// A kubelet announces nothing to a containerd that only restarts, so the file must stay.
			contains(t, m.run("prepare_containerd; cat /etc/cni/*/*.conflist"), "10.244.1.0/24")
			contains(t, m.run("boot 1400; start_containerd 10.244.7.0/24; start_pod"), "mtu 1400", "inet 10.244.7.2/")
		})
	}
}

func TestMTU_FollowsInterface(t *testing.T) {
	needBoot(t)
	m := newMachine(t)
	for _, c := range []struct{ limit, link, want int }{{0, 8942, 8942}, {0, 1500, 1442}, {1400, 1442, 1400}, {1400, 1300, 1300}} {
		check(t, dualStack(t, c.limit).WriteFolder(m.root))
		m.run(fmt.Sprint("boot ", c.link))
		contains(t, m.read(templateFile), fmt.Sprintf(`"mtu": %d,`, c.want))
	}
	m.run("unit pods-mtu.service ExecStart") // without an interface
	contains(t, m.read(templateFile), `"mtu": 1400,`)
}

func TestFolder_OwnerSetAtBoot(t *testing.T) {
	needBoot(t)
	contains(t, newMachine(t).run("boot 1442; stat -c '%u:%g %a' /etc/kubernetes/*/cloud.conf"), "65532:65532 600")
}

func TestUnits_Valid(t *testing.T) {
	skip.Program(t, "nodes", "systemd", "systemd-analyze")
	m := newMachine(t)
	for _, name := range []string{"containerd", "kubelet"} {
		m.write("/etc/systemd/system/"+name+".service", "[Service]\nExecStart=/bin/true\n")
	}
	if got := m.run("systemd-analyze verify --man=no *.service"); got != "" {
		t.Error(got)
	}
}

// withCloudInit returns the command that gives the user data to a script of testdata, with cloud-init's library.
func (m machine) withCloudInit(script string) string {
	m.t.Helper()
	skip.Program(m.t, "cloud-init", "cloud-init", "cloud-init") // for the Python libraries that come with it
	userData, err := dualStack(m.t, 0).CloudInit("a test")
	check(m.t, err)
	m.write("user-data", string(userData))
	path, err := filepath.Abs("testdata/" + script)
	check(m.t, err)
	return fmt.Sprintf(`PYTHONPATH=%q python3 %q "$ROOT/user-data"`, unpacked(m.t, "trixie")+"/usr/lib/python3/dist-packages", path)
}

func TestCloudInit_InJinjaTemplate(t *testing.T) {
	m := newMachine(t)
	m.run(`cd "$ROOT"; mkdir want; mv etc/* want
		` + m.withCloudInit("cloud_init.py") + `
		diff -r -x multi-user.target.wants want etc`)
}
