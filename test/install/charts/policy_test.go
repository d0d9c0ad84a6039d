package charts_test

import (
	"os"
	"strings"
	"testing"

	admission "k8s.io/api/admissionregistration/v1"
	"sigs.k8s.io/yaml"

	"underlay/test/internal/helm"
)

func TestAdmissionPolicy_Chart(t *testing.T) {
	const name = "kube-system-openstack-ccm-services"
	render := func(values string) (*admission.ValidatingAdmissionPolicy, *admission.ValidatingAdmissionPolicyBinding) {
		objects := helm.Render(t, controllerRelease("admissionPolicy: "+values)).Objects
		return helm.Find[*admission.ValidatingAdmissionPolicy](t, objects, name), helm.Find[*admission.ValidatingAdmissionPolicyBinding](t, objects, name)
	}
	var wantPolicy admission.ValidatingAdmissionPolicy
	var wantBinding admission.ValidatingAdmissionPolicyBinding
	for file, into := range map[string]any{"policy.yaml": &wantPolicy, "binding.yaml": &wantBinding} {
		content, err := os.ReadFile("../../../manifests/admission-policy/" + file)
		if err == nil {
			err = yaml.UnmarshalStrict(content, into)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	wantBinding.Spec.PolicyName = name
	policy, binding := render("{enabled: true}")
	same(t, "policy", policy.Spec, wantPolicy.Spec)
	same(t, "binding", binding.Spec, wantBinding.Spec)

	policy, binding = render("{enabled: true, restrict: [members, cloud-ids], exemptNamespaces: [], actions: [Warn]}")
	same(t, "validations", policy.Spec.Validations, wantPolicy.Spec.Validations[4:])
	same(t, "binding", binding.Spec, admission.ValidatingAdmissionPolicyBindingSpec{PolicyName: name, ValidationActions: []admission.ValidationAction{admission.Warn}})

	if _, err := helm.TryRender(t, controllerRelease("admissionPolicy: {enabled: true, restrict: [sharing, cloudids]}")); err == nil {
		t.Error("a misspelt restriction is accepted")
	}
	if strings.Contains(helm.Render(t, controllerRelease("")).Manifest, "ValidatingAdmissionPolicy") {
		t.Error("the policy is there by default")
	}
}
