package unknown

import (
	"encoding/json"
	"slices"
	"strings"

	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/source"
)

const betaPrefix = "service.beta.kubernetes.io/"

// ProviderAnnotation is an annotation that makes a Service internal, or limits its clients, on another cloud.
type ProviderAnnotation struct {
	Provider, Key string
	Meant         config.Protection
	// Values describes, for the reference page, the values for which requests is true.
	Values string
	// requests reports whether the annotation requests the protection. value is trimmed, in lower case, and not "off" in
	// the sense of config.IsOff. all holds the Service's annotations.
	requests func(value string, all map[string]string) bool
}

// ProviderAnnotations are matched exactly. Source: the annotation references of the AWS Load Balancer Controller, Azure
// Kubernetes Service, GKE, OVHcloud Managed Kubernetes, STACKIT's cloud controller manager and Cloud Container Engine.
var ProviderAnnotations = []ProviderAnnotation{
	{"AWS", betaPrefix + "aws-load-balancer-internal", config.Internal, "any but `false`", anyValue}, // old manifests have 0.0.0.0/0
	{"AWS", betaPrefix + "aws-load-balancer-scheme", config.Internal, "`internal`", isInternalValue},
	{"AWS", betaPrefix + "aws-load-balancer-security-groups", config.SourceRanges, "any", anyValue},
	{"AWS", betaPrefix + "aws-load-balancer-security-group-prefix-lists", config.SourceRanges, "any", anyValue},
	{"Azure", betaPrefix + "azure-load-balancer-internal", config.Internal, "any but `false`", anyValue},
	{"Azure", betaPrefix + "azure-allowed-ip-ranges", config.SourceRanges, "without `0.0.0.0/0`", omitsSomeClients},
	{"Azure", betaPrefix + "azure-allowed-service-tags", config.SourceRanges, "without `Internet`", omitsInternetTag},
	{"GKE", "networking.gke.io/load-balancer-type", config.Internal, "`Internal`", isInternalValue},
	{"GKE", "cloud.google.com/load-balancer-type", config.Internal, "`Internal`", isInternalValue},
	{"Huawei Cloud and Open Telekom Cloud", "kubernetes.io/elb.autocreate", config.Internal, "unless its `type` is `public`", createsPrivateELB},
	{"Huawei Cloud and Open Telekom Cloud", "kubernetes.io/elb.acl-id", config.SourceRanges, "unless `elb.acl-status` is `off`", enablesELBAccessList},
	{"OVHcloud", betaPrefix + "ovh-loadbalancer-allowed-sources", config.SourceRanges, "without `0.0.0.0/0`", omitsSomeClients},
	{"STACKIT", "lb.stackit.cloud/internal-lb", config.Internal, "any but `false`", anyValue},
	{"STACKIT", "yawol.stackit.cloud/internalLB", config.Internal, "any but `false`", anyValue},
	{"STACKIT", "yawol.stackit.cloud/loadBalancerSourceRanges", config.SourceRanges, "without `0.0.0.0/0`", omitsSomeClients},
}

func anyValue(string, map[string]string) bool { return true }

func isInternalValue(value string, _ map[string]string) bool { return value == "internal" }

func omitsSomeClients(value string, _ map[string]string) bool { return !config.ListsAllClients(value) }

func omitsInternetTag(value string, _ map[string]string) bool {
	return !slices.Contains(setting.SplitCommas(value), "internet")
}

func createsPrivateELB(value string, _ map[string]string) bool {
	var balancer struct{ Type string }
	return json.Unmarshal([]byte(value), &balancer) != nil || balancer.Type != "public"
}

func enablesELBAccessList(_ string, all map[string]string) bool {
	return strings.TrimSpace(all["kubernetes.io/elb.acl-status"]) != "off"
}

// findProtectionsOfOtherProviders returns the annotations that would protect the Service on another cloud. It returns none
// for a Service that is explicitly public.
func findProtectionsOfOtherProviders(annotations map[string]string) (found []unknownKey) {
	if strings.TrimSpace(annotations[setting.InternalLB]) == "false" {
		return nil
	}
	for _, p := range ProviderAnnotations {
		value := strings.ToLower(strings.TrimSpace(annotations[p.Key]))
		if config.IsOff(value) || !p.requests(value, annotations) {
			continue
		}
		a := unknownKey{key: p.Key, provider: p.Provider, meant: p.Meant,
			advice: "list the clients in " + source.Field + ", or set " + setting.InternalLB + ` to "false" if the Service is meant to be public`}
		if p.Meant == config.Internal {
			a.intended, a.advice = setting.InternalLB, "set "+setting.InternalLB+` to "true", or to "false" if the Service is meant to be public`
		}
		found = append(found, a)
	}
	return found
}
