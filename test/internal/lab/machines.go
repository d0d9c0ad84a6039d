//go:build linux

package lab

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"

	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/l3agent"
	"underlay/test/internal/machine"
	"underlay/test/internal/reexec"
	"underlay/test/internal/tenant"
)

// Machine is a server of the cloud that is up, or was.
type Machine struct {
	tenant.Server
	// Dir has its logs (log/), and what it wrote.
	Dir     string
	process *kube.Process
	boot    reexec.Child
	cgroup  string
	disks   string // the folder with the links to its disks; "" without
}

// MachinePID is the file in a machine's folder with the id of its first process,
// as the lab's namespace numbers processes.
const MachinePID = "pid"

// MachineSpec is a machine to add.
type MachineSpec struct {
	Name string
	// Zone is its availability zone; "" is the cloud's default.
	Zone string
	// ControlPlane gives it the image of the controller manager.
	ControlPlane bool
	// StaticPod provisions it with the control plane's Ignition configuration of
	// manifests/node, and not with the worker's.
	StaticPod bool
	// OtherNetwork leaves out what manifests/node does for pods, and containerd's
	// template: somebody else gives the pods their network.
	OtherNetwork bool
	// NoKubeProxy leaves Services to the network plugin.
	NoKubeProxy bool
	// CgroupNamespace makes the machine's group the root of cgroup v2 for its processes. Cilium attaches programs there,
	// which would otherwise apply to the sockets of the whole computer.
	CgroupNamespace bool
	// SecondSubnet puts it into the network of Options.SecondSubnet.
	SecondSubnet bool
	// Images are archives of further container images.
	Images []string
	// Registry is the address of one with plain HTTP, from which the machine may pull.
	Registry string
	// Files are added, and replace those that the node would have.
	Files []machine.File
}

// isolation is what a machine has of its own.
const isolation = syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS | syscall.CLONE_NEWIPC

// Add boots a server in the cloud and the machine for it. The machine joins the
// cluster by itself.
func (l *Lab) Add(ctx context.Context, spec MachineSpec) (*Machine, error) {
	network := l.Network
	if spec.SecondSubnet {
		network = l.second
	}
	server, err := l.Cloud.BootIn(ctx, spec.Name, network.ID, spec.Zone)
	if err != nil {
		return nil, err
	}
	address, err := netip.ParseAddr(server.Address)
	if err != nil {
		return nil, fmt.Errorf("boot %s: %w", spec.Name, err)
	}
	m := &Machine{
		Server: server, Dir: l.path(spec.Name),
		cgroup: filepath.Join(cgroup(l.opts.Dir), spec.Name), disks: l.diskFolder(server.ID),
	}
	l.mu.Lock()
	l.machines = append(l.machines, m)
	l.mu.Unlock()
	if err := l.joinGroup(ctx, server); err != nil {
		return nil, err
	}
	files, flags, errFiles := l.provisioned(spec.StaticPod)
	if spec.OtherNetwork {
		files = slices.DeleteFunc(files, func(file machine.File) bool { return file.Path == masqueradeFile || file.Path == templateFile })
	}
	bootstrap, errBootstrap := l.nodeFiles(spec, m.cgroup)
	if err := errors.Join(errFiles, errBootstrap, machine.MakeCgroup(m.cgroup)); err != nil {
		return nil, fmt.Errorf("boot %s: %w", spec.Name, err)
	}
	metadata, err := l.metadata(ctx, server)
	if err != nil {
		return nil, err
	}
	images := append([]string{l.opts.ProbeImage}, spec.Images...)
	if spec.ControlPlane {
		images = append(images, l.opts.ControllerImage)
	}
	m.boot = reexec.Child{
		Task: machineTask, Name: "machine", Dir: m.Dir, Namespaces: isolation,
		Spec: machine.Spec{
			Name: spec.Name, Dir: m.Dir, Cgroup: m.cgroup, UUID: server.ID,
			Relays: l.opts.Relays, Address: netip.PrefixFrom(address, network.Subnet.Bits()), Gateway: network.Gateway,
			Disks: m.disks, Metadata: metadata,
			Binaries: map[string]string{"kubelet": l.opts.Binaries[kube.Kubelet], "kube-proxy": l.opts.Binaries[kube.Proxy]},
			Images:   images, Files: slices.Concat(files, bootstrap, spec.Files), // a later one replaces an earlier one
			Programs: slices.DeleteFunc(programs(spec.Name, flags), func(p machine.Program) bool { return spec.NoKubeProxy && p.Name == kube.Proxy }),
		},
	}
	if spec.CgroupNamespace {
		if m.boot.Cgroup, err = machine.UnifiedGroup(m.cgroup); err != nil {
			return nil, fmt.Errorf("boot %s: %w", spec.Name, err)
		}
	}
	if err := m.start(ctx); err != nil {
		return nil, err
	}
	return m, l.connect(ctx, m, spec)
}

// connect gives a machine its network interface, which it waits for before it starts any program.
func (l *Lab) connect(ctx context.Context, m *Machine, spec MachineSpec) error {
	if !l.opts.MovesPackets() {
		return plug(ctx, l.router.PID(), m.process.PID(), m.Port, machine.Interface)
	}
	if spec.OtherNetwork {
		if err := l.disableOffloads(ctx, m.ID); err != nil {
			return err
		}
	}
	return l.takeInterface(ctx, m.ID, m.process.PID())
}

func (m *Machine) start(ctx context.Context) (err error) {
	if m.process, err = reexec.Start(ctx, m.boot); err != nil {
		return err
	}
	if m.boot.Cgroup != "" {
		if err := machine.MoveToLeaf(m.boot.Cgroup, m.process.PID()); err != nil {
			return err
		}
	}
	return os.WriteFile(filepath.Join(m.Dir, MachinePID), []byte(strconv.Itoa(m.process.PID())), 0o644)
}

// PowerOn boots a machine of the simulated cloud again, with the files that it had at PowerOff.
func (l *Lab) PowerOn(ctx context.Context, m *Machine) error {
	// The kernel keeps the old interface for as long as sockets of the machine linger.
	_ = batch(ctx, l.router.PID(), "link del "+l3agent.TapName(m.Port.ID))
	if err := m.start(context.WithoutCancel(ctx)); err != nil {
		return err
	}
	return plug(ctx, l.router.PID(), m.process.PID(), m.Port, machine.Interface)
}

// Machines are all that were added and not removed.
func (l *Lab) Machines() []*Machine {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.machines)
}

// PowerOff ends a machine at once, as a power cut does. Its server stays.
func (m *Machine) PowerOff() error {
	if m.process != nil {
		m.process.Kill()
	}
	if m.disks == "" {
		return nil
	}
	return dropStacked(m.disks)
}

// Running reports whether the machine is up.
func (m *Machine) Running() bool { return m.process != nil && m.process.Running() }

// Log is the end of what the machine's first process said.
func (m *Machine) Log() string { return m.process.LogTail(20) }

// Exec runs a command on the machine.
func (m *Machine) Exec(ctx context.Context, args ...string) (string, error) {
	enter := []string{"--target", strconv.Itoa(m.process.PID()), "--all", "--"}
	out, err := exec.CommandContext(ctx, "nsenter", append(enter, args...)...).CombinedOutput()
	if err != nil {
		return string(out), fmt.Errorf("on %s: %v: %w: %s", m.Name, args, err, out)
	}
	return string(out), nil
}

// Remove powers a machine off and deletes its server and what it left.
func (l *Lab) Remove(ctx context.Context, m *Machine) error {
	if err := m.PowerOff(); err != nil {
		return err
	}
	if err := l.Cloud.DeleteServer(ctx, m.ID); err != nil {
		return err
	}
	if err := machine.RemoveCgroup(m.cgroup); err != nil {
		return err
	}
	l.mu.Lock()
	l.machines = slices.DeleteFunc(l.machines, func(other *Machine) bool { return other == m })
	l.mu.Unlock()
	return os.RemoveAll(m.Dir)
}
