package spec

import (
	"net/netip"

	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/facts"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/spec/internal/unknown"
)

// These are the types of the packages below spec that its callers use.
type (
	// Facts is the cloud state that Resolve depends on.
	Facts = facts.Facts
	// Needs says which lists in Facts are required to resolve an Intent.
	Needs = facts.Needs
	// Checks says which optional parts of Facts the caller should read so that Resolve can validate a Service.
	Checks = facts.Checks
	// Gateways lists the external networks that a subnet's routers connect to.
	Gateways = facts.Gateways
	// Certificate is the result of storing a TLS Secret in Barbican for use by listeners.
	Certificate = facts.Certificate
	// LocalEndpoints is what is known about the pods of a Service whose pools follow them.
	LocalEndpoints = facts.LocalEndpoints
	// NodeSearch is the state of the search for nodes that pass the Service's health checks.
	NodeSearch = facts.NodeSearch
	// Problem is an invalid or unsupported setting of a Service or of the configuration.
	Problem = problem.Problem
	// Notice is a Warning event about a Service.
	Notice = problem.Notice
)

// These are the prefix of the annotations, and the keys of those that the controller writes.
const (
	Prefix               = setting.Prefix
	LoadBalancerID       = setting.LoadBalancerID
	LoadBalancerAddress  = setting.LoadBalancerAddress
	LoadBalancerSettings = setting.LoadBalancerSettings
)

// PortID is the key of the annotation that specifies an existing Neutron port as the VIP port.
var PortID = setting.Prefix + setting.PortID

// Events lists the Kubernetes events that report on the settings of a Service.
var Events = problem.Events

// These are the event reasons that a Notice can have.
var (
	UnknownAnnotation       = problem.UnknownAnnotation
	UnknownConfigKey        = problem.UnknownConfigKey
	NodePortsExposed        = problem.NodePortsExposed
	SettingNotSupported     = problem.SettingNotSupported
	SettingIsFixed          = problem.SettingIsFixed
	UnwatchedTraffic        = problem.UnwatchedTraffic
	ManualSettingKept       = problem.ManualSettingKept
	NoFloatingNetwork       = problem.NoFloatingNetwork
	OnExternalNetwork       = problem.OnExternalNetwork
	OpenAtGlobalAddress     = problem.OpenAtGlobalAddress
	IPv6ClientsRestricted   = problem.IPv6ClientsRestricted
	SourceRangesNotEnforced = problem.SourceRangesNotEnforced
	AddressAdmitsNobody     = problem.AddressAdmitsNobody
	WrongMemberSubnet       = problem.WrongMemberSubnet
	SubnetNotFound          = problem.SubnetNotFound
	SingleStack             = problem.SingleStack
	NodesShutOut            = problem.NodesShutOut
	SecurityGroupStays      = problem.SecurityGroupStays
	DefaultRulesKept        = problem.DefaultRulesKept
	CertificateNotUsed      = problem.CertificateNotUsed
	EndpointsLeftOut        = problem.EndpointsLeftOut
	PodsOutsidePodCIDR      = problem.PodsOutsidePodCIDR
	TooManyMembers          = problem.TooManyMembers
	TryingOtherNodes        = problem.TryingOtherNodes
	NoMembers               = problem.NoMembers
	SettingHeldBack         = problem.SettingHeldBack
)

// Problems returns the problems in an error of Read or Resolve.
func Problems(err error) []Problem { return problem.In(err) }

// IPv6Internet reports whether a range stands for the whole IPv6 internet, as ::/0 and 2000::/3 do.
func IPv6Internet(p netip.Prefix) bool { return ips.IPv6Internet(p) }

// ProviderAnnotation is an annotation that makes a Service internal, or limits its clients, on another cloud.
type ProviderAnnotation = unknown.ProviderAnnotation

// ProviderAnnotations lists the annotations of other clouds that keep new ports closed.
var ProviderAnnotations = unknown.ProviderAnnotations
