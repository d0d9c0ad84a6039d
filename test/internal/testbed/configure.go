//go:build linux

package testbed

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"text/template"
)

// configFiles are the services' configuration files, as templates; shared.tmpl
// has the sections that many of them have.
//
//go:embed config
var configFiles embed.FS

// driverFiles are Python, and ours: see README.md.
//
//go:embed drivers
var driverFiles embed.FS

// driversDir is where the services' Python finds them.
const driversDir = "/opt/underlay"

// facts are what a template can ask for.
type facts struct {
	testbed *Testbed
	// Name and Kind are the service's; empty in the commands of infrastructure.
	Name, Kind string
}

// Port is a number of ports.go.
func (f facts) Port(name string) int { return f.testbed.port(name) }

// Address is host and port.
func (f facts) Address(name string) string { return f.testbed.address(name) }

// URL is where a service answers.
func (f facts) URL(name string) string { return f.testbed.url(name) }

// Database is SQLAlchemy's URL of a database.
func (f facts) Database(name string) string {
	driver := "pymysql"
	if name == "neutron" || name == "octavia" {
		driver = "mysqldb" // faster, but it would block all green threads of a service that has them
	}
	charset := "utf8mb3"
	if f.Zed() {
		charset = "utf8" // the same, by the only name that its PyMySQL knows
	}
	return "mysql+" + driver + "://root@localhost/" + name + "?unix_socket=" + databaseSocket + "&charset=" + charset
}

// Password is that of everything.
func (f facts) Password() string { return f.testbed.secret }

// Region is the region's name.
func (f facts) Region() string { return Region }

// Zed reports whether that is the release.
func (f facts) Zed() bool { return f.testbed.opts.Release == Zed }

// OVN reports whether the network is OVN, which forwards packets.
func (f facts) OVN() bool { return f.testbed.hasOVN() }

// Agents reports whether the network is ML2/OVS with its agents, which forward packets.
func (f facts) Agents() bool { return f.testbed.hasAgents() }

// DHCP reports whether Neutron's DHCP agent runs.
func (f facts) DHCP() bool { return f.testbed.hasDHCP() }

// Amphorae reports whether they are real.
func (f facts) Amphorae() bool { return f.testbed.hasAmphorae() }

// Libvirt reports whether servers are virtual machines.
func (f facts) Libvirt() bool { return f.testbed.hasLibvirt() }

// Ceph reports whether Cinder's default backend and backup driver are Ceph's.
func (f facts) Ceph() bool { return f.testbed.hasCeph() }

// CephID is the fsid of the Ceph cluster.
func (f facts) CephID() string { return cephID }

// Driver is Nova's for the hypervisor.
func (f facts) Driver() string { return f.testbed.novaDriver() }

// Has reports whether there is a service.
func (f facts) Has(name string) bool {
	return slices.ContainsFunc(f.testbed.services, func(s service) bool { return s.name == name })
}

// State is the folder of what the services write.
func (f facts) State() string { return stateDir }

// configure writes the configuration of every service, and the drivers.
func (te *Testbed) configure(context.Context) error {
	hostname, err := os.Hostname()
	if err != nil {
		return fmt.Errorf("read this machine's name: %w", err)
	}
	if err := te.write("/etc/hosts", "127.0.0.1 localhost "+hostname+" "+novaHost+"\n", 0o644); err != nil {
		return err
	}
	for _, dir := range []string{logDir, runDir} {
		if err := os.MkdirAll(te.path(dir), 0o755); err != nil {
			return fmt.Errorf("make %s: %w", dir, err)
		}
	}
	if err := os.Chmod(te.path(runDir), 0o1777); err != nil { // MariaDB makes its socket there, not as root
		return fmt.Errorf("open %s: %w", runDir, err)
	}
	for _, s := range te.services {
		if err := te.configureService(s); err != nil {
			return fmt.Errorf("configure %s: %w", s.name, err)
		}
	}
	if err := te.placeNovaDriver(); err != nil {
		return err
	}
	return fs.WalkDir(driverFiles, "drivers", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := driverFiles.ReadFile(name)
		if err != nil {
			return err
		}
		return te.write(path.Join(driversDir, strings.TrimPrefix(name, "drivers/")), string(content), 0o644)
	})
}

func (te *Testbed) configureService(s service) error {
	if err := os.MkdirAll(te.path(path.Join(stateDir, s.name)), 0o755); err != nil {
		return err
	}
	folder := path.Join("config", s.name)
	return fs.WalkDir(configFiles, folder, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		source, err := configFiles.ReadFile(name)
		if err != nil {
			return err
		}
		text, err := te.render(s, name, string(source))
		if err != nil {
			return err
		}
		return te.write(path.Join("/etc", strings.TrimPrefix(name, "config/")), text, 0o640)
	})
}

// render fills a template in, which may use those of shared.tmpl.
func (te *Testbed) render(s service, name, source string) (string, error) {
	parsed, err := template.New(name).Option("missingkey=error").Parse(source)
	if err != nil {
		return "", err
	}
	if parsed, err = parsed.ParseFS(configFiles, "config/shared.tmpl"); err != nil {
		return "", err
	}
	var out strings.Builder
	if err := parsed.Lookup(name).Execute(&out, facts{testbed: te, Name: s.name, Kind: s.kind}); err != nil {
		return "", err
	}
	return out.String(), nil
}

// renderAll fills in the words of a command.
func (te *Testbed) renderAll(s service, words []string) ([]string, error) {
	var problems []error
	rendered := make([]string, len(words))
	for i, word := range words {
		var err error
		rendered[i], err = te.render(s, "word", word)
		problems = append(problems, err)
	}
	return rendered, errors.Join(problems...)
}
