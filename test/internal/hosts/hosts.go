// Package hosts is the operator of a test bed with Neutron's own agents (-with l3agent). It does
// what a project's member cannot: it chooses the kind of a router, reads the routes of its
// kernel, and stops agents.
package hosts

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"underlay/internal/poll"
	"underlay/test/internal/api"
	"underlay/test/internal/tenant"
)

// Variable is that of the environment with Place.Dir; it is empty on any other cloud.
const Variable = "UNDERLAY_OPENSTACK_HOSTS"

// Place is where the hosts are on this computer.
type Place struct {
	// Dir has a folder for each host, and Root is the folder that they see as /.
	Dir, Root string
	// Proc is the /proc that has their processes.
	Proc string
}

// FromEnvironment is the place that openstack.env names.
func FromEnvironment() Place {
	return Place{Dir: os.Getenv(Variable), Root: os.Getenv("UNDERLAY_OPENSTACK_ROOT"), Proc: "/proc"}
}

// Hosts are those of one cloud.
type Hosts struct {
	// Names are what Nova and Neutron call them.
	Names []string

	place     Place
	admin     *api.Client
	projectID string
}

// Open logs in as the administrator, who has the account's password. Routers are made in the
// account's project.
func Open(ctx context.Context, place Place, account tenant.Account) (*Hosts, error) {
	folders, err := os.ReadDir(place.Dir)
	if err != nil {
		return nil, fmt.Errorf("find the hosts: %w", err)
	}
	member, err := api.Login(ctx, http.DefaultClient, api.Account(account))
	if err != nil {
		return nil, err
	}
	h := &Hosts{place: place, projectID: member.ProjectID}
	for _, folder := range folders {
		h.Names = append(h.Names, folder.Name())
	}
	account.Username, account.Project = "admin", "admin"
	if h.admin, err = api.Login(ctx, http.DefaultClient, api.Account(account)); err != nil {
		return nil, err
	}
	return h, nil
}

// Of is the host of a server's port.
func (h *Hosts) Of(ctx context.Context, portID string) (string, error) {
	var answer struct {
		Port struct {
			Host string `json:"binding:host_id"`
		}
	}
	err := h.admin.Do(ctx, http.MethodGet, "network", "/v2.0/ports/"+portID, nil, &answer)
	return answer.Port.Host, err
}

// StopL3Agents ends the L3 agent of every host, and waits for that. Routers forward on as they are.
// The agents serve all projects.
func (h *Hosts) StopL3Agents(ctx context.Context) error { return h.setL3Agents(ctx, "-d", "down") }

// StartL3Agents starts them again. They take a while to see to their routers.
func (h *Hosts) StartL3Agents(ctx context.Context) error { return h.setL3Agents(ctx, "-u", "up") }

// setL3Agents gives an order of svc(8), and waits for a state of svstat(8).
func (h *Hosts) setL3Agents(ctx context.Context, order, state string) error {
	var agents []string
	for _, host := range h.Names {
		agents = append(agents, filepath.Join(strings.TrimPrefix(h.place.Dir, h.place.Root), host, "l3-agent"))
	}
	if _, err := run(ctx, append([]string{"chroot", h.place.Root, "svc", order}, agents...)...); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	for {
		out, err := run(ctx, append([]string{"chroot", h.place.Root, "svstat"}, agents...)...)
		if err != nil || strings.Count(out, ": "+state+" ") == len(agents) {
			return err
		}
		if err := poll.Sleep(ctx, 500*time.Millisecond); err != nil {
			return fmt.Errorf("wait until the L3 agents are %s: %w\n%s", state, err, out)
		}
	}
}

func run(ctx context.Context, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, args[0], args[1:]...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("run %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return string(out), nil
}
