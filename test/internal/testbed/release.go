//go:build linux

package testbed

import (
	"fmt"
	"slices"
)

// The releases of OpenStack that Options.Release may name.
const (
	DefaultRelease = "2025.1"
	Zed            = "zed"
)

// release is what differs between releases, apart from the templates that ask for facts.Zed.
type release struct {
	// suite is the Debian release that has its packages.
	suite string
	// folder is the last part of the default of Options.Dir.
	folder string
	// packages are those that it needs beside the services' own.
	packages []string
	// applications replace the WSGI applications that the services name.
	applications map[string]string
}

var releases = map[string]release{
	DefaultRelease: {suite: "trixie", folder: "openstack"},
	// Without dmidecode, its os-brick fails every backup.
	Zed: {suite: "bookworm", folder: "openstack-zed", packages: []string{"dmidecode"}, applications: map[string]string{
		"keystone.wsgi.api:application":       "keystone.server.wsgi:initialize_public_application()",
		"placement.wsgi.api:application":      "placement.wsgi:init_application()",
		"neutron.wsgi.api:application":        "neutron.cmd.eventlet.server:main_api_eventlet()",
		"nova.wsgi.osapi_compute:application": "nova.api.openstack.compute.wsgi:init_application()",
		"cinder.wsgi.api:application":         "cinder.wsgi.wsgi:initialize_application()",
	}},
}

// findRelease refuses a data plane on any release but the default: our drivers for them fit no other.
func findRelease(name string, with []string) (release, error) {
	found, known := releases[name]
	if !known {
		return release{}, fmt.Errorf("no release is named %q; there are %s and %s", name, DefaultRelease, Zed)
	}
	for _, part := range variants {
		if name != DefaultRelease && slices.Contains(with, part) {
			return release{}, fmt.Errorf("%s needs the release %s", part, DefaultRelease)
		}
	}
	return found, nil
}

// adapt changes the commands of services in place.
func (r release) adapt(all []service) {
	for _, s := range all {
		for _, p := range s.apis {
			for i, word := range p.command {
				if application, differs := r.applications[word]; differs {
					p.command[i] = application
				}
			}
		}
	}
}

// checkRelease refuses a folder that has the packages of another release.
func (te *Testbed) checkRelease() error {
	if suite := lastLine(te.path(baseNote)); suite != "" && suite != te.release.suite {
		return fmt.Errorf("%s has Debian %s, and OpenStack %s needs %s: choose another folder", te.opts.Dir, suite, te.opts.Release, te.release.suite)
	}
	return nil
}
