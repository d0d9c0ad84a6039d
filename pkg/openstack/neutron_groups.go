package openstack

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/timestamp"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack/session"
)

// Operations on security groups (https://docs.openstack.org/api-ref/network/v2/#security-groups-security-groups).
// Neutron allows several groups with the same name and rejects duplicate rules, so only deletes may be retried.
var (
	opGroupList   = session.Operation{Name: "security_group_list", Method: http.MethodGet}
	opGroupCreate = session.Operation{Name: "security_group_create", Method: http.MethodPost}
	opGroupDelete = session.Operation{Name: "security_group_delete", Method: http.MethodDelete, Idempotent: true}
	opRulesCreate = session.Operation{Name: "security_group_rule_create", Method: http.MethodPost}
	opRuleDelete  = session.Operation{Name: "security_group_rule_delete", Method: http.MethodDelete, Idempotent: true}
)

// neutronGroup has the fields of a security group that we read.
type neutronGroup struct {
	ID          string        `json:"id"`
	Name        string        `json:"name"`
	Description string        `json:"description"`
	Rules       []neutronRule `json:"security_group_rules"`
	// Stateful is absent without the extension stateful-security-group.
	Stateful *bool `json:"stateful"`
	Revision int   `json:"revision_number"`
	// CreatedAt is absent without the extension standard-attr-timestamp.
	CreatedAt string `json:"created_at"`
}

var groupFields = []string{"id", "name", "description", "security_group_rules", "stateful", "revision_number", "created_at"}

// groupCreationTime is how much later than a group the rules from the same database transaction can be dated. Neutron's
// timestamps have whole seconds.
const groupCreationTime = 2 * time.Second

type neutronRule struct {
	ID           string `json:"id"`
	Direction    string `json:"direction"`
	EtherType    string `json:"ethertype"`
	Protocol     string `json:"protocol"`
	PortMin      int    `json:"port_range_min"`
	PortMax      int    `json:"port_range_max"`
	RemotePrefix string `json:"remote_ip_prefix"`
	RemoteGroup  string `json:"remote_group_id"`
	Description  string `json:"description"`
	AddressGroup string `json:"remote_address_group_id"`
	CreatedAt    string `json:"created_at"`
}

// protocolNames are the protocols that may be given by number
// (https://docs.openstack.org/api-ref/network/v2/#security-group-rules-security-group-rules).
var protocolNames = map[string]string{"6": "tcp", "17": "udp", "132": "sctp"}

func (r neutronRule) toTree() tree.Rule {
	out := tree.Rule{ID: r.ID, Description: r.Description, RemoteAddressGroupID: r.AddressGroup, RuleMatch: tree.RuleMatch{
		Direction: r.Direction, EtherType: r.EtherType, Protocol: r.Protocol, PortMin: r.PortMin, PortMax: r.PortMax,
		RemotePrefix: canonicalPrefix(r.RemotePrefix), RemoteGroupID: r.RemoteGroup,
	}}
	if name, known := protocolNames[r.Protocol]; known {
		out.Protocol = name
	}
	return out
}

func (g neutronGroup) version() (string, int) { return g.ID, g.Revision }

func (g neutronGroup) toTree() tree.SecurityGroup {
	out := tree.SecurityGroup{
		ID: g.ID, Name: g.Name, Description: g.Description,
		Rules: make([]tree.Rule, 0, len(g.Rules)), Stateless: g.Stateful != nil && !*g.Stateful,
	}
	created := timestamp.Parse(g.CreatedAt)
	for _, listed := range g.Rules {
		rule := listed.toTree()
		rule.CreatedWithGroup = !created.IsZero() && timestamp.Parse(listed.CreatedAt).Sub(created).Abs() <= groupCreationTime
		out.Rules = append(out.Rules, rule)
	}
	slices.SortFunc(out.Rules, func(a, b tree.Rule) int { return cmp.Compare(a.ID, b.ID) })
	return out
}

// LacksSecurityGroups reports whether the last list of security groups found that Neutron has no such API.
func (c *Client) LacksSecurityGroups() bool { return c.noGroups.Load() }

// SecurityGroups implements cloudapi.Cloud. With enable_security_group=False Neutron has no such API, and so no groups.
func (c *Client) SecurityGroups(ctx context.Context, name string) ([]tree.SecurityGroup, error) {
	query, read := url.Values{"fields": groupFields}, c.groups.read
	if name != "" {
		query.Set("name", name)
		read = session.Collect[neutronGroup]
	}
	found, err := read(ctx, c.session, session.Listing{
		Op: opGroupList, Service: network, Path: []string{"security-groups"}, Query: query, ProjectScoped: true,
	})
	if cloud.IgnoreNotFound(err) != nil {
		return nil, err
	}
	c.noGroups.Store(err != nil)
	if len(found) > 0 {
		c.groupKinds.Store(found[0].Stateful != nil)
	}
	out := make([]tree.SecurityGroup, 0, len(found))
	for _, group := range found {
		out = append(out, group.toTree())
	}
	slices.SortFunc(out, func(a, b tree.SecurityGroup) int { return cmp.Compare(a.ID, b.ID) })
	if c.scope.noteGroups(out, name == "") {
		c.ownPorts.Invalidate()
	}
	return out, nil
}

// CreateSecurityGroup implements cloudapi.Cloud. The result has the default rules that Neutron adds. They allow all
// egress unless, since 2023.2, the cloud's operator has chosen others (neutron/db/securitygroups_db.py,
// _create_rules_from_template).
func (c *Client) CreateSecurityGroup(ctx context.Context, name, description string, stateless bool) (tree.SecurityGroup, error) {
	var resp struct {
		Group neutronGroup `json:"security_group"`
	}
	wanted := body{"name": name, "description": description}
	if stateless || c.groupKinds.Load() { // with security-groups-default-statefulness the default may be either
		wanted["stateful"] = !stateless
	}
	err := c.session.Send(ctx, session.Request{
		Op: opGroupCreate, Service: network, Path: []string{"security-groups"}, Into: &resp, Body: body{"security_group": wanted},
	})
	if err != nil {
		return tree.SecurityGroup{}, err
	}
	created := resp.Group.toTree()
	c.scope.noteGroups([]tree.SecurityGroup{created}, false)
	return created, nil
}

// DeleteSecurityGroup implements cloudapi.Cloud.
func (c *Client) DeleteSecurityGroup(ctx context.Context, id string) error {
	err := c.session.Send(ctx, session.Request{Op: opGroupDelete, Service: network, Path: []string{"security-groups", id}})
	if err != nil {
		c.scope.noteLeaving(id)
		c.ownPorts.Invalidate()
	}
	return err
}

// CreateRules implements cloudapi.Cloud. It makes no call for an empty list.
func (c *Client) CreateRules(ctx context.Context, groupID, description string, rules []tree.RuleMatch) error {
	if len(rules) == 0 {
		return nil
	}
	wanted := make([]body, 0, len(rules))
	for _, rule := range rules {
		wanted = append(wanted, newRule(groupID, description, rule))
	}
	return c.session.Send(ctx, session.Request{
		Op: opRulesCreate, Service: network, Path: []string{"security-group-rules"}, Body: body{"security_group_rules": wanted},
	})
}

func newRule(groupID, description string, rule tree.RuleMatch) body {
	out := body{"security_group_id": groupID, "direction": rule.Direction}
	setText(out, "ethertype", rule.EtherType)
	setText(out, "description", description)
	setText(out, "protocol", rule.Protocol)
	setText(out, "remote_ip_prefix", rule.RemotePrefix)
	setText(out, "remote_group_id", rule.RemoteGroupID)
	if rule.PortMin != 0 || rule.PortMax != 0 {
		out["port_range_min"], out["port_range_max"] = rule.PortMin, rule.PortMax
	}
	return out
}

// DeleteRule implements cloudapi.Cloud.
func (c *Client) DeleteRule(ctx context.Context, id string) error {
	return c.session.Send(ctx, session.Request{Op: opRuleDelete, Service: network, Path: []string{"security-group-rules", id}})
}
