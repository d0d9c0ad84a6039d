package kubetest

import (
	"net/netip"
	"reflect"
	"slices"

	coordinationv1 "k8s.io/api/coordination/v1"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/validation"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utilvalidation "k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"
)

var (
	metadataPath = field.NewPath("metadata")
	specPath     = field.NewPath("spec")
	statusPath   = field.NewPath("status")
)

// invalid is the answer 422.
func invalid(o object, errs field.ErrorList) error {
	return apierrors.NewInvalid(schema.GroupKind{Kind: reflect.TypeOf(o).Elem().Name()}, o.GetName(), errs)
}

func validateCreate(o object) error {
	// Names are checked for the kinds whose names the product chooses.
	validName := func(string, bool) []string { return nil }
	switch o.(type) {
	case *v1.ConfigMap, *coordinationv1.Lease:
		validName = validation.NameIsDNSSubdomain
	}
	return validate(empty(o), o, validation.ValidateObjectMetaAccessor(o, o.GetNamespace() != "", validName, metadataPath))
}

func validateUpdate(old, next object) error {
	return validate(old, next, validation.ValidateObjectMetaAccessorUpdate(next, old, metadataPath))
}

// validate adds the faults of an object's kind to those of its metadata. old is empty for a new object.
func validate(old, next object, errs field.ErrorList) error {
	switch next := next.(type) {
	case *v1.Service:
		errs = slices.Concat(errs, validateServiceSpec(old.(*v1.Service), next), validateIngress(next))
	case *v1.Node:
		errs = append(errs, validateNode(old.(*v1.Node), next)...)
	case *v1.ConfigMap:
		size := 0
		for _, value := range next.Data {
			size += len(value)
		}
		for _, value := range next.BinaryData {
			size += len(value)
		}
		if size > v1.MaxSecretSize {
			errs = append(errs, field.TooLong(field.NewPath(""), "", v1.MaxSecretSize))
		}
	}
	if len(errs) > 0 {
		return invalid(next, errs)
	}
	return nil
}

func validateServiceSpec(old, next *v1.Service) (errs field.ErrorList) {
	class := specPath.Child("loadBalancerClass")
	if isBalanced(old) && isBalanced(next) && !ptr.Equal(old.Spec.LoadBalancerClass, next.Spec.LoadBalancerClass) {
		errs = append(errs, field.Invalid(class, next.Spec.LoadBalancerClass, "may not change once set"))
	}
	if !isBalanced(next) && next.Spec.LoadBalancerClass != nil {
		errs = append(errs, field.Forbidden(class, "needs the type LoadBalancer"))
	}
	if hasHealthCheck(old) && hasHealthCheck(next) && old.Spec.HealthCheckNodePort != 0 && old.Spec.HealthCheckNodePort != next.Spec.HealthCheckNodePort {
		errs = append(errs, field.Forbidden(specPath.Child("healthCheckNodePort"), "field is immutable"))
	}
	return errs
}

func validateIngress(s *v1.Service) (errs field.ErrorList) {
	path := statusPath.Child("loadBalancer", "ingress")
	if !isBalanced(s) && len(s.Status.LoadBalancer.Ingress) > 0 {
		return field.ErrorList{field.Forbidden(path, "needs the type LoadBalancer")}
	}
	modes := []v1.LoadBalancerIPMode{v1.LoadBalancerIPModeProxy, v1.LoadBalancerIPModeVIP}
	for i, ingress := range s.Status.LoadBalancer.Ingress {
		at := path.Index(i)
		if ingress.IP != "" {
			errs = append(errs, utilvalidation.IsValidIPForLegacyField(at.Child("ip"), ingress.IP, true, nil)...)
		}
		switch {
		case ingress.IPMode == nil:
		case ingress.IP == "":
			errs = append(errs, field.Forbidden(at.Child("ipMode"), "needs an ip"))
		case !slices.Contains(modes, *ingress.IPMode):
			errs = append(errs, field.NotSupported(at.Child("ipMode"), *ingress.IPMode, modes))
		}
		if _, err := netip.ParseAddr(ingress.Hostname); err == nil || ingress.Hostname != "" && len(utilvalidation.IsDNS1123Subdomain(ingress.Hostname)) > 0 {
			errs = append(errs, field.Invalid(at.Child("hostname"), ingress.Hostname, "must be a DNS name"))
		}
	}
	return errs
}

func validateNode(old, next *v1.Node) (errs field.ErrorList) {
	if old.Spec.ProviderID != "" && next.Spec.ProviderID != old.Spec.ProviderID {
		errs = append(errs, field.Invalid(specPath.Child("providerID"), next.Spec.ProviderID, "may not change once set"))
	}
	if len(old.Spec.PodCIDRs) > 0 && !slices.Equal(next.Spec.PodCIDRs, old.Spec.PodCIDRs) {
		errs = append(errs, field.Forbidden(specPath.Child("podCIDRs"), "may not change once set"))
	}
	for i, address := range next.Status.Addresses {
		if old.Name != "" && slices.Contains(next.Status.Addresses[:i], address) { // only updates are checked
			errs = append(errs, field.Duplicate(statusPath.Child("addresses").Index(i), address))
		}
	}
	return errs
}
