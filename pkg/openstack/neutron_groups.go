package openstack

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/neutron"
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

// groupCreationWindow is the largest difference between the creation times of a security group and of a rule that
// Neutron created in the same database transaction. Neutron's timestamps have a resolution of one second.
const groupCreationWindow = 2 * time.Second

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

// protocolNames maps protocol numbers to names, because a rule may use either form
// (https://docs.openstack.org/api-ref/network/v2/#security-group-rules-security-group-rules).
var protocolNames = map[string]string{"6": "tcp", "17": "udp", "132": "sctp"}

func (r neutronRule) toTree() neutron.GroupRule {
	out := neutron.GroupRule{ID: r.ID, Description: r.Description, RemoteAddressGroupID: r.AddressGroup, RuleMatch: neutron.RuleMatch{
		Direction: r.Direction, EtherType: r.EtherType, Protocol: r.Protocol, PortMin: r.PortMin, PortMax: r.PortMax,
		RemotePrefix: canonicalPrefix(r.RemotePrefix), RemoteGroupID: r.RemoteGroup,
	}}
	if name, known := protocolNames[r.Protocol]; known {
		out.Protocol = name
	}
	return out
}

func (g neutronGroup) version() (string, int) { return g.ID, g.Revision }

func (g neutronGroup) toTree() neutron.SecurityGroup {
	out := neutron.SecurityGroup{
		ID: g.ID, Name: g.Name, Description: g.Description,
		Rules: make([]neutron.GroupRule, 0, len(g.Rules)), Stateless: g.Stateful != nil && !*g.Stateful,
	}
	created := cloud.ParseTime(g.CreatedAt)
	for _, listed := range g.Rules {
		rule := listed.toTree()
		rule.CreatedAt = cloud.ParseTime(listed.CreatedAt)
		rule.CreatedWithGroup = !created.IsZero() && rule.CreatedAt.Sub(created).Abs() <= groupCreationWindow
		out.Rules = append(out.Rules, rule)
	}
	slices.SortFunc(out.Rules, func(a, b neutron.GroupRule) int { return cmp.Compare(a.ID, b.ID) })
	return out
}

// LacksSecurityGroups reports whether the last list of security groups found that Neutron has no such API.
func (c *Client) LacksSecurityGroups() bool { return c.lacksGroups.Load() }

// SecurityGroups implements cloudapi.Cloud. With enable_security_group=False Neutron has no such API, and so no groups.
func (c *Client) SecurityGroups(ctx context.Context, name string) ([]neutron.SecurityGroup, error) {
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
	c.lacksGroups.Store(err != nil)
	if len(found) > 0 {
		c.hasStatefulField.Store(found[0].Stateful != nil)
	}
	out := make([]neutron.SecurityGroup, 0, len(found))
	for _, group := range found {
		out = append(out, group.toTree())
	}
	slices.SortFunc(out, func(a, b neutron.SecurityGroup) int { return cmp.Compare(a.ID, b.ID) })
	if c.scope.recordGroups(out, name == "") {
		c.scopedPorts.Invalidate()
	}
	return out, nil
}

// CreateSecurityGroup implements cloudapi.Cloud. The result includes the default rules that Neutron adds. These allow
// all egress traffic, unless the cloud's operator has configured other defaults, which is possible since 2023.2
// (neutron/db/securitygroups_db.py, _create_rules_from_template).
func (c *Client) CreateSecurityGroup(ctx context.Context, name, description string, stateless bool) (neutron.SecurityGroup, error) {
	var resp struct {
		Group neutronGroup `json:"security_group"`
	}
	wanted := body{"name": name, "description": description}
	if stateless || c.hasStatefulField.Load() { // With security-groups-default-statefulness, the default may be stateless.
		wanted["stateful"] = !stateless
	}
	err := c.session.Send(ctx, session.Request{
		Op: opGroupCreate, Service: network, Path: []string{"security-groups"}, Into: &resp, Body: body{"security_group": wanted},
	})
	if err != nil {
		return neutron.SecurityGroup{}, err
	}
	created := resp.Group.toTree()
	c.scope.recordGroups([]neutron.SecurityGroup{created}, false)
	return created, nil
}

// DeleteSecurityGroup implements cloudapi.Cloud.
func (c *Client) DeleteSecurityGroup(ctx context.Context, id string) error {
	err := c.session.Send(ctx, session.Request{Op: opGroupDelete, Service: network, Path: []string{"security-groups", id}})
	if err != nil {
		c.scope.recordFailedDeletion(id)
		c.scopedPorts.Invalidate()
	}
	return err
}

// CreateRules implements cloudapi.Cloud. It makes no call for an empty list.
func (c *Client) CreateRules(ctx context.Context, groupID, description string, rules []neutron.RuleMatch) error {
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

func newRule(groupID, description string, rule neutron.RuleMatch) body {
	out := body{"security_group_id": groupID, "direction": rule.Direction}
	setIfNotEmpty(out, "ethertype", rule.EtherType)
	setIfNotEmpty(out, "description", description)
	setIfNotEmpty(out, "protocol", rule.Protocol)
	setIfNotEmpty(out, "remote_ip_prefix", rule.RemotePrefix)
	setIfNotEmpty(out, "remote_group_id", rule.RemoteGroupID)
	if rule.PortMin != 0 || rule.PortMax != 0 {
		out["port_range_min"], out["port_range_max"] = rule.PortMin, rule.PortMax
	}
	return out
}

// DeleteRule implements cloudapi.Cloud.
func (c *Client) DeleteRule(ctx context.Context, id string) error {
	return c.session.Send(ctx, session.Request{Op: opRuleDelete, Service: network, Path: []string{"security-group-rules", id}})
}
