package rights

import (
	"errors"
	"slices"
	"strings"
	"testing"

	authorizationv1 "k8s.io/api/authorization/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/validate/content"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	clienttesting "k8s.io/client-go/testing"

	"underlay/internal/testing/kubetest"
)

// Each account has bindings of its own: to apply them for one takes nothing from another.
func TestObjects_SeparateBindings(t *testing.T) {
	seen := map[string]rbacv1.Subject{}
	for _, c := range []Component{CloudControllerManager, CinderCSI} {
		for _, subject := range []rbacv1.Subject{
			ServiceAccount("kube-system", "cloud-controller-manager"), ServiceAccount("cloud", "cloud-controller-manager"),
			User("system:cloud-controller-manager"), User("CN=ccm/O=cloud 100%"),
		} {
			for _, object := range Objects(c, subject) {
				access, err := meta.Accessor(object)
				if err != nil {
					t.Fatal(err)
				}
				if problems := content.IsPathSegmentName(access.GetName()); len(problems) > 0 {
					t.Errorf("%s: %v", access.GetName(), problems)
				}
				var subjects []rbacv1.Subject
				switch binding := object.(type) {
				case *rbacv1.ClusterRoleBinding:
					subjects = binding.Subjects
				case *rbacv1.RoleBinding:
					subjects = binding.Subjects
				default:
					continue
				}
				key := object.GetObjectKind().GroupVersionKind().Kind + access.GetNamespace() + "/" + access.GetName()
				if other, taken := seen[key]; taken {
					t.Errorf("%s is that of %v and of %v", key, other, subject)
				}
				if !slices.Equal(subjects, []rbacv1.Subject{subject}) {
					t.Errorf("%s: got subjects %v, want %v", key, subjects, subject)
				}
				seen[key] = subject
			}
		}
	}
}

func TestObjects_SidecarLeases(t *testing.T) {
	for _, object := range Objects(CinderCSI, ServiceAccount("storage", "driver")) {
		if role, ok := object.(*rbacv1.Role); ok && role.Namespace != "storage" {
			t.Errorf("got a Role in %s, want one in storage", role.Namespace)
		}
	}
}

func TestCommand(t *testing.T) {
	for name, tc := range map[string]struct {
		subject rbacv1.Subject
		right   Right
		want    string
	}{
		"in a namespace, by name": {
			ServiceAccount("cloud", "ccm"), RouteLedger,
			"kubectl create role underlay:route-ledger -n kube-system --verb=get,update --resource=configmaps --resource-name=underlay-routes; " +
				"kubectl create rolebinding underlay:route-ledger:cloud:ccm -n kube-system --role=underlay:route-ledger --serviceaccount=cloud:ccm",
		},
		"of the cluster, with a group, for a user": {
			User("the cloud's"), EndpointSlices,
			"kubectl create clusterrole underlay:pod-members --verb=list,watch --resource=endpointslices.discovery.k8s.io; " +
				`kubectl create clusterrolebinding 'underlay:pod-members:the cloud'\''s' --clusterrole=underlay:pod-members --user='the cloud'\''s'`,
		},
	} {
		if got := Command(tc.subject, tc.right); got != tc.want {
			t.Errorf("%s:\ngot  %s\nwant %s", name, got, tc.want)
		}
	}
}

func TestRefused_NamesSubject(t *testing.T) {
	refuse := func(who string) error {
		return apierrors.NewForbidden(schema.GroupResource{Resource: "namespaces"}, "kube-system",
			errors.New(`User `+who+` cannot get resource "namespaces" in API group "" in the namespace "kube-system"`))
	}
	for who, want := range map[string]rbacv1.Subject{
		`"system:serviceaccount:cloud:ccm"`: ServiceAccount("cloud", "ccm"),
		`"CN=\"ccm\""`:                      User(`CN="ccm"`),
	} {
		if got, ok := Refused(refuse(who)); !ok || got != want {
			t.Errorf("%s: got %v, %t, want %v", who, got, ok, want)
		}
	}
	if got, ok := Refused(errors.New("the connection broke")); ok {
		t.Errorf("got %v of an error that names nobody", got)
	}
}

func TestExplain_HowToGrant(t *testing.T) {
	refusal := apierrors.NewForbidden(schema.GroupResource{Resource: "configmaps"}, "underlay-routes",
		errors.New(`User "ccm" cannot get resource "configmaps" in API group "" in the namespace "kube-system"`))
	got := Explain(refusal, RouteLedger, NewRouteLedger)
	if want := ". Allow it with: " + Command(User("ccm"), RouteLedger, NewRouteLedger); !apierrors.IsForbidden(got) || !strings.HasSuffix(got.Error(), want) {
		t.Errorf("got %v, want a Forbidden error that ends in %q", got, want)
	}
	for _, err := range []error{nil, errors.New("the connection broke")} {
		if got := Explain(err, RouteLedger); !errors.Is(got, err) {
			t.Errorf("got %v, want %v as it is", got, err)
		}
	}
}

func TestCutCommands_OnlyThoseOfTheRight(t *testing.T) {
	const refusal = `User "ccm" cannot list resource "endpointslices"`
	rest, commands := CutCommands(Explain(errors.New(refusal), EndpointSlices).Error(), EndpointSlices)
	if rest != refusal || len(commands) != 2 || string(commands[0]+"; "+commands[1]) != Command(User("ccm"), EndpointSlices) {
		t.Errorf("got %q and %q, want the refusal and its two commands", rest, commands)
	}
	for _, message := range []string{"", refusal, refusal + ". Allow it with: kubectl delete namespace shop"} {
		if rest, commands := CutCommands(message, EndpointSlices); rest != message || commands != nil {
			t.Errorf("got %q and %q, want %q unchanged", rest, commands, message)
		}
	}
}

// TestMissing_AsksAsSubject: an authorizer sees the name, the groups, the namespace and the object
// that a call of the subject has.
func TestLacking_AsksAsSubject(t *testing.T) {
	for name, tc := range map[string]struct {
		subject   rbacv1.Subject
		component Component
		user      string
		groups    []string
		asked     authorizationv1.ResourceAttributes
	}{
		"a ServiceAccount, an object by name": {
			ServiceAccount("cloud", "ccm"), CloudControllerManager,
			"system:serviceaccount:cloud:ccm", []string{"system:authenticated", "system:serviceaccounts", "system:serviceaccounts:cloud"},
			authorizationv1.ResourceAttributes{Namespace: "kube-system", Verb: "update", Resource: "configmaps", Name: "underlay-routes"},
		},
		"a User, in the whole cluster": {
			User("ccm"), CloudControllerManager, "ccm", []string{"system:authenticated"},
			authorizationv1.ResourceAttributes{Verb: "patch", Resource: "nodes", Subresource: "status"},
		},
		"the namespace of the account": {
			ServiceAccount("storage", "driver"), CinderCSI,
			"system:serviceaccount:storage:driver", []string{"system:authenticated", "system:serviceaccounts", "system:serviceaccounts:storage"},
			authorizationv1.ResourceAttributes{Namespace: "storage", Verb: "create", Group: "coordination.k8s.io", Resource: "leases"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			asked := false
			client := kubetest.NewAPI()
			client.PrependReactor("create", "subjectaccessreviews", func(action clienttesting.Action) (bool, runtime.Object, error) {
				review := action.(clienttesting.CreateAction).GetObject().(*authorizationv1.SubjectAccessReview).DeepCopy()
				if review.Spec.User != tc.user || !slices.Equal(review.Spec.Groups, tc.groups) {
					t.Errorf("asked for %s of %v, want %s of %v", review.Spec.User, review.Spec.Groups, tc.user, tc.groups)
				}
				asked = asked || *review.Spec.ResourceAttributes == tc.asked
				review.Status.Allowed = true
				return true, review, nil
			})
			missing, err := Lacking(t.Context(), client.AuthorizationV1().SubjectAccessReviews(), Of(tc.component), tc.subject)
			if err != nil || len(missing) > 0 || !asked {
				t.Errorf("got %v, %v; asked for %+v: %t", missing, err, tc.asked, asked)
			}
		})
	}
}

func TestLacking_NoAnswer(t *testing.T) {
	client := kubetest.NewAPI()
	client.PrependReactor("create", "subjectaccessreviews", func(clienttesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewForbidden(schema.GroupResource{Group: "authorization.k8s.io", Resource: "subjectaccessreviews"}, "", errors.New("no"))
	})
	missing, err := Lacking(t.Context(), client.AuthorizationV1().SubjectAccessReviews(), Of(CloudControllerManager), User("ccm"))
	if !apierrors.IsForbidden(err) || !strings.Contains(err.Error(), "check the permissions of ccm") || missing != nil {
		t.Errorf("got %v and %v, want an error that names ccm", missing, err)
	}
}

func TestLacking_EveryVerb(t *testing.T) {
	client := kubetest.NewAPI()
	client.PrependReactor("create", "subjectaccessreviews", func(action clienttesting.Action) (bool, runtime.Object, error) {
		review := action.(clienttesting.CreateAction).GetObject().(*authorizationv1.SubjectAccessReview).DeepCopy()
		asked := review.Spec.ResourceAttributes
		review.Status.Allowed = review.Spec.User == "system:serviceaccount:cloud:ccm" &&
			(asked.Resource != "configmaps" || asked.Verb == "get") && asked.Subresource != "status"
		return true, review, nil
	})
	missing, err := Lacking(t.Context(), client.AuthorizationV1().SubjectAccessReviews(), Of(CloudControllerManager), ServiceAccount("cloud", "ccm"))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, right := range missing {
		got = append(got, right.Name)
		if right.Name == RouteLedger.Name && !slices.Equal(right.Rule.Verbs, []string{"update"}) {
			t.Errorf("got the verbs %v, want only the one that is denied", right.Rule.Verbs)
		}
	}
	if want := []string{"node-status", "service-status", "pod-status", "client-authority", "route-ledger", "new-route-ledger"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
