//go:build linux

// Package testbed brings up a real OpenStack on one machine: the services of
// Debian's own packages, in a folder of their own, on loopback ports. The
// README beside test/openstack says what of it is stock and what is not.
package testbed

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"underlay/test/internal/api"
)

// Options describe a testbed. The zero value of each field but Progress has a default.
type Options struct {
	// Release is that of OpenStack: DefaultRelease or Zed.
	Release string
	// Dir keeps the packages between runs, and the state while it is up.
	// Default: underlay/openstack in the user's cache folder, for Zed underlay/openstack-zed.
	Dir string
	// Ports overrides single ports by their names; see DefaultPorts.
	Ports map[string]int
	// PortOffset is added to every port that Ports does not name.
	PortOffset int
	// Mirror is where Debian packages come from; its security updates are at
	// the same address with "-security" at the end.
	Mirror string
	// With names the services on request, which are not there otherwise.
	With []string
	// LoopDevices makes each volume that is attached to a server a loop device of
	// this machine as well: see drivers/underlay_testbed/nova.py.
	LoopDevices bool
	// Progress gets a line for every step. Required.
	Progress io.Writer
}

// DefaultMirror serves Debian from a place near by.
const DefaultMirror = "http://deb.debian.org/debian"

// Region and Project are what the cloud's user works in.
const (
	Region  = "RegionOne"
	Project = "demo"
	User    = "demo"
)

// MoreProjects are others of the same user, so that what looks at a whole project
// can run several times at once.
var MoreProjects = []string{"demo-2", "demo-3", "demo-4"}

// Testbed is an OpenStack in a folder, running or not.
type Testbed struct {
	opts     Options
	release  release
	root     string // the folder that the services see as /
	progress *progress
	services []service
	secret   string // every password of this run
	running  []*process
	admin    *api.Client // from the moment that Keystone answers
}

// New makes nothing but the testbed's folder.
func New(opts Options) (*Testbed, error) {
	opts.Release = cmp.Or(opts.Release, DefaultRelease)
	chosen, err := findRelease(opts.Release, opts.With)
	if err != nil {
		return nil, err
	}
	if opts.Dir == "" {
		cache, err := os.UserCacheDir()
		if err != nil {
			return nil, fmt.Errorf("find the cache folder: %w", err)
		}
		opts.Dir = filepath.Join(cache, "underlay", chosen.folder)
	}
	dir, err := filepath.Abs(opts.Dir)
	if err != nil {
		return nil, fmt.Errorf("find %s: %w", opts.Dir, err)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("make the folder of the testbed: %w", err)
	}
	if opts.Dir, err = filepath.EvalSymlinks(dir); err != nil { // as /proc names it
		return nil, fmt.Errorf("find %s: %w", opts.Dir, err)
	}
	if opts.Mirror == "" {
		opts.Mirror = DefaultMirror
	}
	for name := range opts.Ports {
		if _, known := DefaultPorts[name]; !known {
			return nil, fmt.Errorf("no port is named %q; there are %s", name, strings.Join(portNames(), ", "))
		}
	}
	if opts.LoopDevices && slices.Contains(opts.With, withLibvirt) {
		return nil, errors.New("with libvirt, volumes are disks of the servers: leave out the loop devices")
	}
	all, err := services(opts.With...)
	if err != nil {
		return nil, err
	}
	chosen.adapt(all)
	return &Testbed{
		opts: opts, release: chosen, root: filepath.Join(opts.Dir, "root"), progress: newProgress(opts.Progress), services: all, secret: rand.Text(),
	}, nil
}

// EnvFile has the environment variables that name this cloud, while it is up.
func (te *Testbed) EnvFile() string { return filepath.Join(te.opts.Dir, "openstack.env") }

// Up makes a fresh cloud, or leaves the one that is up alone. After an error
// nothing runs; the logs stay until the next Up or Down.
func (te *Testbed) Up(ctx context.Context) error {
	unlock, err := te.lock()
	if err != nil {
		return err
	}
	defer unlock()
	if up, err := te.alreadyUp(); up || err != nil {
		return err
	}
	if err := te.take(ctx, te.stages()); err != nil {
		return err
	}
	te.progress.say("OpenStack is up")
	return nil
}

// stages are those of Up.
func (te *Testbed) stages() []stage {
	all := append(te.groundwork(), []stage{
		{"configuration", time.Minute, te.configure},
		{"MariaDB, RabbitMQ, memcached", 3 * time.Minute, te.startInfrastructure},
		{"Open vSwitch and OVN, if they are asked for", time.Minute, te.startOVN},
		{"Keystone", 5 * time.Minute, te.startKeystone},
		{"tables, users and the service catalog", 15 * time.Minute, te.prepareServices},
		{"APIs", 5 * time.Minute, te.startAPIs},
	}...)
	if te.hasAgents() {
		all = append(all, stage{"two hosts with Open vSwitch and Neutron's agents", 5 * time.Minute, te.startHosts})
	}
	if te.hasLibvirt() {
		all = append(all, stage{"libvirt", time.Minute, te.startLibvirt})
	}
	if te.hasCeph() {
		all = append(all, stage{"Ceph", 5 * time.Minute, te.startCeph})
	}
	return append(all, []stage{
		{"workers", 5 * time.Minute, te.startWorkers},
		{"nothing listens beyond this machine", time.Minute, te.checkSockets},
		{"external network, flavor, image; the hypervisor comes up", 5 * time.Minute, te.furnish},
		{"openstack.env", time.Minute, te.writeEnv},
	}...)
}

// Fetch does of Up what needs the network, and starts nothing.
func (te *Testbed) Fetch(ctx context.Context) error {
	unlock, err := te.lock()
	if err != nil {
		return err
	}
	defer unlock()
	if up, err := te.alreadyUp(); up || err != nil {
		return err
	}
	if err := te.take(ctx, te.groundwork()); err != nil {
		return err
	}
	te.progress.say("the packages are there")
	return te.unmount()
}

// alreadyUp reports whether there is a cloud. One that lacks what is asked for is an
// error: it would be left as it is, and the tests would leave out what they miss.
func (te *Testbed) alreadyUp() (bool, error) {
	if err := te.checkRelease(); err != nil {
		return false, err
	}
	if !te.IsUp() {
		return false, nil
	}
	env, err := os.ReadFile(te.EnvFile())
	if err != nil {
		return false, fmt.Errorf("look at the cloud that is up: %w", err)
	}
	if lacks := te.lacks(te.recorded(), string(env)); len(lacks) > 0 {
		return false, fmt.Errorf("OpenStack is up without %s: make openstack-down first", strings.Join(lacks, " and "))
	}
	te.progress.say("OpenStack is up already")
	return true, nil
}

// lacks names what is asked for and is neither among the recorded processes nor in
// openstack.env.
func (te *Testbed) lacks(recorded map[string]int, env string) []string {
	var missing []string
	for _, s := range te.services {
		if _, there := recorded[s.apis[0].name]; !there {
			missing = append(missing, s.name)
		}
	}
	if _, there := recorded[switchProcess]; te.hasOVN() && !there {
		missing = append(missing, withOVN)
	}
	if _, there := recorded[novaHost]; te.hasAgents() && !there {
		missing = append(missing, withAgents)
	}
	if _, there := recorded[nameServerProcess]; te.hasDHCP() && !there {
		missing = append(missing, withDHCP)
	}
	if _, there := recorded[healthManager]; te.hasAmphorae() && !there {
		missing = append(missing, withAmphora)
	}
	if _, there := recorded[libvirtProcess]; te.hasLibvirt() && !there {
		missing = append(missing, withLibvirt)
	}
	if _, there := recorded[cephOSD]; te.hasCeph() && !there {
		missing = append(missing, withCeph)
	}
	if te.opts.LoopDevices && !strings.Contains(env, "'"+te.devices()+"'") {
		missing = append(missing, "loop devices")
	}
	return missing
}

// stage is a part of Up that has its own time.
type stage struct {
	name   string
	within time.Duration
	run    func(context.Context) error
}

// groundwork is what Up begins with.
func (te *Testbed) groundwork() []stage {
	return []stage{
		{"make room", time.Minute, te.wipe},
		{"Debian and its OpenStack packages", 40 * time.Minute, te.install},
	}
}

// take goes through stages. After an error nothing runs.
func (te *Testbed) take(ctx context.Context, stages []stage) error {
	for _, s := range stages {
		limited, cancel := context.WithTimeout(ctx, s.within)
		err := te.progress.step(s.name, func() error { return s.run(limited) })
		cancel()
		if err != nil {
			return errors.Join(fmt.Errorf("%s: %w\nthe logs are in %s", s.name, err, te.path(logDir)), te.stop(), te.unmount())
		}
	}
	return nil
}

// Down ends every process of the cloud and removes its state. The packages stay,
// unless purge says that they go as well.
func (te *Testbed) Down(ctx context.Context, purge bool) error {
	unlock, err := te.lock()
	if err != nil {
		return err
	}
	defer unlock()
	if err := te.progress.step("end the processes and remove the state", func() error { return te.wipe(ctx) }); err != nil {
		return err
	}
	if purge {
		if err := te.progress.step("remove the packages", te.removeRoot); err != nil {
			return err
		}
	}
	te.progress.say("OpenStack is down")
	return nil
}

// Sweep removes the state of a cloud whose processes have all ended, as after a
// reboot or a kill. A cloud of which one process runs may be in use, and is an error.
func (te *Testbed) Sweep(ctx context.Context) error {
	unlock, err := te.lock()
	if err != nil {
		return err
	}
	defer unlock()
	if len(te.family()) > 0 {
		return errors.New("an OpenStack is running, and may be in use: end it with make openstack-down")
	}
	return te.wipe(ctx)
}

// wipe ends what an earlier run has left and removes its state.
func (te *Testbed) wipe(context.Context) error {
	if err := errors.Join(te.stop(), te.releaseLoops(), te.unmount()); err != nil {
		return err
	}
	if err := os.RemoveAll(te.EnvFile()); err != nil {
		return fmt.Errorf("remove the state: %w", err)
	}
	if err := os.RemoveAll(te.path(stateDir)); err != nil {
		return fmt.Errorf("remove the state: %w", err)
	}
	return nil
}

// startKeystone makes the first service, which all others and the set-up need.
func (te *Testbed) startKeystone(ctx context.Context) error {
	keystone := te.services[0]
	if err := te.prepare(ctx, keystone); err != nil {
		return err
	}
	if err := te.startAll(ctx, keystone.apis); err != nil {
		return err
	}
	return te.login(ctx)
}

// login gets an administrator's client, with the catalog as it is now.
func (te *Testbed) login(ctx context.Context) (err error) {
	te.admin, err = api.Login(ctx, http.DefaultClient, api.Account{
		AuthURL: te.url("keystone") + "/v3", Username: "admin", Password: te.secret, Project: "admin", Region: Region,
	})
	return err
}

// prepareServices does what the services need before they start: their tables,
// two at a time, while Keystone learns of their users and endpoints.
func (te *Testbed) prepareServices(ctx context.Context) error {
	work := []func() error{func() error { return te.register(ctx) }}
	for _, s := range te.services[1:] {
		work = append(work, func() error { return te.prepare(ctx, s) })
	}
	return together(2, work)
}

func (te *Testbed) startAPIs(ctx context.Context) error {
	var all []process
	for _, s := range te.services[1:] {
		all = append(all, s.apis...)
	}
	return te.startAll(ctx, all)
}

func (te *Testbed) startWorkers(ctx context.Context) error {
	var all []process
	for _, s := range te.services {
		all = append(all, s.workers...)
	}
	return te.startAll(ctx, all)
}

// furnish makes what an operator gives to every project: see each service's furnish.
func (te *Testbed) furnish(ctx context.Context) error {
	if err := te.login(ctx); err != nil { // the catalog has all services by now
		return err
	}
	for _, s := range te.services {
		if s.furnish == nil {
			continue
		}
		if err := s.furnish(ctx, te.admin); err != nil {
			return fmt.Errorf("furnish %s: %w", s.name, err)
		}
	}
	return nil
}
