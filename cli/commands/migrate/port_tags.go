package migrate

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"k8s.io/client-go/kubernetes"

	"underlay/cli/locate"
	"underlay/cli/migration"
	"underlay/cli/report"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/openstack/session"
)

// Operations on the tags of ports (https://docs.openstack.org/api-ref/network/v2/#standard-attributes-tag-extension).
var (
	opGroupPorts   = session.Operation{Name: "port_list", Method: http.MethodGet}
	opPortTag      = session.Operation{Name: "port_tag", Method: http.MethodPut, Idempotent: true}
	networkService = session.Service{Kind: "network", Aliases: []string{"networking"}, Version: "v2.0"}
)

// taggedPort is a port with its tags. openstack-cloud-controller-manager expects security group IDs among them.
type taggedPort struct {
	ID     string   `json:"id"`
	Tags   []string `json:"tags"`
	Groups []string `json:"security_groups"`
}

// tagPorts adds the tags that openstack-cloud-controller-manager uses to find the ports of managed security groups.
// Without them it cannot delete the Services of those groups.
func tagPorts(ctx context.Context, s *report.Screen, cluster kubernetes.Interface, r *migration.Running) error {
	if r.Program != migration.ControllerManager {
		return nil
	}
	cfg, checked, err := r.Config(ctx)
	if err != nil || checked.Err() != nil || !cfg.LoadBalancer.ManageSecurityGroups {
		if elsewhere := (*migration.OutsideAPIError)(nil); errors.As(err, &elsewhere) {
			s.Note("Its cloud.conf is stored on the nodes. With manage-security-groups=true, tag the ports manually: see docs/how-to/move-to-underlay.md#roll-back.")
		}
		return nil
	}
	return s.Step("tags of ports", func(func(string)) (string, error) {
		setup, err := locate.Of(ctx, cluster, r, locate.Conf{Config: cfg}, locate.Flags{}, locate.ThisMachine(nil))
		if err != nil {
			return "", err
		}
		client := setup.Cloud.Client
		groups, err := client.SecurityGroups(ctx, "")
		if err != nil {
			return "", fmt.Errorf("list security groups: %w", err)
		}
		managed := map[string]bool{}
		for _, group := range groups {
			managed[group.ID] = strings.HasPrefix(group.Name, owner.SecurityGroupPrefix)
		}
		ports, err := session.Collect[taggedPort](ctx, client.Session(), session.Listing{Op: opGroupPorts, Service: networkService, Path: []string{"ports"}, ProjectScoped: true})
		if err != nil {
			return "", fmt.Errorf("list ports: %w", err)
		}
		count := 0
		for _, port := range ports {
			for _, group := range port.Groups {
				if !managed[group] || slices.Contains(port.Tags, group) {
					continue
				}
				if err := client.Session().Send(ctx, session.Request{Op: opPortTag, Service: networkService, Path: []string{"ports", port.ID, "tags", group}}); err != nil {
					return "", fmt.Errorf("tag port %s: %w", port.ID, err)
				}
				count++
			}
		}
		return step.Count(count, "tag") + " written", nil
	})
}
