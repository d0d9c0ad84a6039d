package verify

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	kubetesting "k8s.io/client-go/testing"

	"underlay/internal/testing/kubetest"
)

// The messages of this file are those of the real API server, against which TestVerify_Admission in test/e2e runs.

const team = "team"

func inTeam(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: team, Name: name} }

func amounts(pairs string) v1.ResourceList {
	all := v1.ResourceList{}
	for pair := range strings.FieldsSeq(pairs) {
		name, amount, _ := strings.Cut(pair, "=")
		all[v1.ResourceName(name)] = resource.MustParse(amount)
	}
	return all
}

func quota(hard, used string) *v1.ResourceQuota {
	return &v1.ResourceQuota{ObjectMeta: inTeam("budget"), Spec: v1.ResourceQuotaSpec{Hard: amounts(hard)}, Status: v1.ResourceQuotaStatus{Used: amounts(used)}}
}

func limitRange(item v1.LimitRangeItem) *v1.LimitRange {
	return &v1.LimitRange{ObjectMeta: inTeam("sizes"), Spec: v1.LimitRangeSpec{Limits: []v1.LimitRangeItem{item}}}
}

func forbidden(message string) error {
	return apierrors.NewForbidden(v1.Resource("pods"), "server-0-0", errors.New(message))
}

// refuse makes the API server answer creations with the error that the function returns, if any.
func (c *cluster) refuse(resource string, answer func(runtime.Object) error) {
	c.PrependReactor("create", resource, func(action kubetesting.Action) (bool, runtime.Object, error) {
		err := answer(action.(kubetesting.CreateAction).GetObject())
		return err != nil, nil, err
	})
}

func TestAdmission_Causes(t *testing.T) {
	const (
		full     = "exceeded quota: budget, requested: pods=1, used: pods=4, limited: pods=4"
		byPolicy = "ValidatingAdmissionPolicy 'house' with binding 'all' denied request: "
	)
	scoped := quota("limits.memory=1Mi", "")
	scoped.Name, scoped.Spec.Scopes = "long", []v1.ResourceQuotaScope{v1.ResourceQuotaScopeNotTerminating}
	for name, test := range map[string]struct {
		objects           []runtime.Object
		resource, message string
		cause, fix        string
	}{
		"a quota on limits": {
			objects: []runtime.Object{quota("limits.cpu=2", "limits.cpu=1200m"), scoped}, message: "failed quota: budget: must specify limits.cpu for: probe",
			cause: "ResourceQuota budget refuses the probes.", fix: "underlay verify --limits cpu=100m",
		},
		"a quota that cannot be read": {
			message: "failed quota: budget: must specify limits.cpu for: probe",
			cause:   "ResourceQuota budget", fix: "underlay verify --requests cpu=10m,memory=32Mi --limits cpu=500m",
		},
		"a LimitRange before a quota": {
			objects: []runtime.Object{quota("limits.memory=800Mi", ""), limitRange(v1.LimitRangeItem{Min: amounts("cpu=100m"), MaxLimitRequestRatio: amounts("memory=4")})},
			message: "[minimum cpu usage per Container is 100m, but request is 0, memory max limit to request ratio per Container is 4, but no request is specified or request is 0]",
			cause:   "LimitRange sizes refuses the probes.", fix: "underlay verify --requests cpu=100m,memory=25Mi --limits cpu=500m,memory=100Mi",
		},
		"room for some nodes": {
			objects: []runtime.Object{quota("pods=7", "pods=1")}, message: full,
			cause: "ResourceQuota budget", fix: "underlay verify --selector 'kubernetes.io/hostname in (n0,n1)'",
		},
		"no room": {objects: []runtime.Object{quota("pods=4", "pods=4")}, message: full, cause: "ResourceQuota budget", fix: "# ask for a higher ResourceQuota,"},
		"no load balancers": {
			resource: "services", message: "exceeded quota: budget, requested: services.loadbalancers=1, used: services.loadbalancers=0, limited: services.loadbalancers=0",
			cause: "ResourceQuota budget refuses the Service.", fix: "kubectl -n team describe resourcequota,limitrange",
		},
		"a larger claim": {
			resource: "persistentvolumeclaims", message: "minimum storage usage per PersistentVolumeClaim is 2Gi, but request is 1Gi",
			cause: "A LimitRange refuses the PVC.", fix: "# ask for a higher LimitRange,",
		},
		"a label":     {message: byPolicy + "pods need the label team", cause: "ValidatingAdmissionPolicy house refuses", fix: "# add the label that it asks for: --label KEY=VALUE"},
		"tolerations": {message: byPolicy + "no Tolerations", cause: "house", fix: `underlay verify --overrides '{"spec":{"tolerations":null}}'`},
		"a riddle":    {message: byPolicy + "no", cause: "house", fix: "# or --overrides for any other field of their pods"},
		"a webhook": {
			message: `admission webhook "validate.example.org" denied the request: unknown registry`,
			cause:   "The admission webhook validate.example.org", fix: "# use a copy of the image that the policy allows: --image IMAGE",
		},
		"Pod Security": {message: `violates PodSecurity "restricted:latest": privileged`, cause: "Pod Security (restricted:latest)", fix: string(otherNamespaceFix)},
		"rights":       {message: `User "me" cannot create resource "pods" in API group ""`, cause: "may not create the probes", fix: string(otherNamespaceFix)},
		"a plugin":     {message: "pod tolerations (possibly merged with namespace default tolerations) conflict with its namespace whitelist", cause: "admission refuses", fix: string(otherNamespaceFix)},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, o := newCluster(t, 3, test.objects...), everything()
				o.Namespace = team
				if test.resource == "" {
					test.resource = "pods"
				}
				c.refuse(test.resource, func(runtime.Object) error { return forbidden(test.message) })
				report := c.run(t.Context(), c.verifier(), o)
				if len(report.Findings) != 1 || len(c.left()) > 0 {
					t.Fatalf("got %+v, and left %v", report.Findings, c.left())
				}
				f := report.Findings[0]
				if !strings.Contains(f.Cause, test.cause) || !slices.Contains(strings.Split(joined(f.Fix), "\n"), test.fix) {
					t.Errorf("got %s\n%s\nwant %q and the line %q", f.Cause, joined(f.Fix), test.cause, test.fix)
				}
			})
		})
	}
}

func joined[T ~string](lines []T) string {
	var all strings.Builder
	for _, line := range lines {
		all.WriteString(string(line) + "\n")
	}
	return all.String()
}

func TestAdmission_RefusedNamespaceNamesFlags(t *testing.T) {
	c := newCluster(t, 1)
	c.refuse("namespaces", func(runtime.Object) error {
		return forbidden("ValidatingAdmissionPolicy 'owners' with binding 'all' denied request: no owner")
	})
	_, err := c.verifier().Run(t.Context(), options())
	for _, want := range []string{"'owners'", "--label KEY=VALUE", "--namespace NAME"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestAdmission_WaitsForQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, began := newCluster(t, 3), time.Now()
		var nextSender atomic.Int64
		c.refuse("pods", func(pod runtime.Object) error {
			now := time.Since(began)
			switch {
			case now < 2*time.Second:
				return forbidden("status unknown for quota: budget, resources: pods")
			case pod.(*v1.Pod).Labels[roleLabel] != string(roleSender):
				return nil
			}
			if next := nextSender.Load(); int64(now) < next || !nextSender.CompareAndSwap(next, int64(now+8*time.Second)) {
				return forbidden("exceeded quota: budget, requested: pods=1, used: pods=4, limited: pods=4")
			}
			return nil
		})
		c.want(c.run(t.Context(), c.verifier(), options()), Passed, "")
	})
}

func TestOptions_ReachEveryObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, o := newCluster(t, 2), everything()
		o.Labels, o.Annotations = map[string]string{"team": "net", managedByLabel: "me"}, map[string]string{"owner": "me"}
		o.Requests, o.Limits = amounts("memory=256Mi"), amounts("cpu=1")
		o.Overrides = []byte(`{"metadata":{"name":"mine","labels":null},"spec":{"tolerations":null,"containers":[{"name":"probe","workingDir":"/"}]}}`)
		c.refuse("*", func(created runtime.Object) error {
			object := created.(metav1.Object)
			if object.GetName() != "pv-data" && (object.GetLabels()["team"] != "net" || object.GetAnnotations()["owner"] != "me") {
				t.Errorf("%T %s lacks the label or the annotation", created, object.GetName())
			}
			return nil
		})
		c.want(c.run(t.Context(), c.verifier(), o), Passed, "")
		for _, pod := range c.pods {
			probe := pod.Spec.Containers[0]
			got := fmt.Sprint(probe.Resources.Requests.Cpu(), probe.Resources.Limits.Cpu(), probe.Resources.Limits.Memory(), pod.Spec.Tolerations, " "+probe.WorkingDir)
			if want := "0 1 256Mi [] /"; got != want {
				t.Errorf("%s: got %s, want %s", pod.Name, got, want)
			}
		}
	})
}

func TestOptions_BadOverrides(t *testing.T) {
	for _, overrides := range []string{`{`, `{"spec":{"toleration":[]}}`, `{"spec":{"hostNetwork":"yes"}}`} {
		c, o := newCluster(t, 1), options()
		o.Overrides = []byte(overrides)
		if _, err := c.verifier().Run(t.Context(), o); err == nil || !strings.Contains(err.Error(), "--overrides") || len(c.left()) > 0 {
			t.Errorf("%s: got %v, and left %v", overrides, err, c.left())
		}
	}
}

func TestSharedNamespace_KeepsWhatOthersHave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		theirs := inTeam("server-0-0")
		theirs.Labels = map[string]string{roleLabel: string(roleServer)}
		c := newCluster(t, 2, &v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: team}}, &v1.Pod{ObjectMeta: theirs},
			&v1.Service{ObjectMeta: inTeam(serviceName)},
			&v1.PersistentVolumeClaim{ObjectMeta: inTeam(claimName), Spec: v1.PersistentVolumeClaimSpec{VolumeName: "theirs"}},
			&v1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "theirs"}, Spec: v1.PersistentVolumeSpec{ClaimRef: &v1.ObjectReference{Namespace: team, Name: claimName}}})
		before, o := c.left(), everything()
		o.Namespace = team
		c.refuse("services", func(created runtime.Object) error {
			if selector := created.(*v1.Service).Spec.Selector; selector[instanceLabel] == "" {
				t.Errorf("the Service selects %v", selector)
			}
			return nil
		})
		report := c.run(t.Context(), c.verifier(), o)
		if report.Result != Passed || report.Namespace != team || !slices.Equal(c.left(), before) {
			t.Errorf("got %v, want %v\n%s", c.left(), before, checksOf(report))
		}
		if accounts := c.accounts(); len(accounts) > 0 {
			t.Errorf("left the accounts %v", accounts)
		}
	})
}

func (c *cluster) accounts() []string {
	list, _ := c.CoreV1().ServiceAccounts(team).List(c.t.Context(), metav1.ListOptions{})
	return names(list.Items)
}

func TestSharedNamespace_RemovesOnlyKilledRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		of := func(id, name string) metav1.ObjectMeta {
			return metav1.ObjectMeta{Namespace: team, Name: name, Labels: map[string]string{managedByLabel: managerName, instanceLabel: id}}
		}
		const dead, alive = "underlay-verify-dead", "underlay-verify-alive"
		started := v1.PodStatus{ContainerStatuses: []v1.ContainerStatus{{}}}
		c, o := newCluster(t, 2, &v1.ServiceAccount{ObjectMeta: of(dead, dead)}, &v1.ServiceAccount{ObjectMeta: of(alive, alive)},
			&v1.Pod{ObjectMeta: of(dead, dead+"-server"), Status: started}, &v1.Pod{ObjectMeta: of(alive, alive+"-server"), Status: started},
			&v1.Service{ObjectMeta: of(dead, dead+"-probe")}), options()
		o.Namespace = team
		other := &run{Verifier: c.verifier(), scope: runScope{id: alive, namespace: team}}
		go other.sendHeartbeats(t.Context())
		report := c.run(t.Context(), c.verifier(), o)
		if got, want := fmt.Sprint(c.accounts(), c.left()), "[underlay-verify-alive] [underlay-verify-alive-server]"; got != want {
			t.Errorf("got %s, want %s\n%s", got, want, checksOf(report))
		}
	})
}

func TestSharedNamespace_GetsOnlyNamedSecrets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		secret := func(name string) *v1.Secret {
			return &v1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: name}, Type: v1.SecretTypeDockerConfigJson}
		}
		c, o := newCluster(t, 1, secret("private"), secret("named"),
			&v1.ServiceAccount{ObjectMeta: inTeam("default"), ImagePullSecrets: []v1.LocalObjectReference{{Name: "theirs"}}}), options()
		o.Namespace = team
		o.Images[0].PullSecrets = []types.NamespacedName{{Namespace: "kube-system", Name: "private"}}
		o.PullSecrets = []types.NamespacedName{{Namespace: "kube-system", Name: "named"}}
		c.want(c.run(t.Context(), c.verifier(), o), Passed, "")
		if used := c.pods[0].Spec.ImagePullSecrets; len(used) != 2 || !strings.HasSuffix(used[0].Name, "-pull-0") || used[1].Name != "theirs" {
			t.Errorf("got %v", used)
		}
		if left, _ := c.CoreV1().Secrets(team).List(t.Context(), metav1.ListOptions{}); len(left.Items) > 0 {
			t.Errorf("left %v", names(left.Items))
		}
	})
}

func TestSharedNamespace_NamesNetworkPolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, o := newCluster(t, 2), options()
		o.Namespace = team
		c.noRule = []int{0, 1}
		policies := c.NetworkingV1().NetworkPolicies(team)
		kubetest.Create(t, policies, &networkingv1.NetworkPolicy{ObjectMeta: inTeam("deny-all")})
		kubetest.Create(t, policies, &networkingv1.NetworkPolicy{
			ObjectMeta: inTeam("web"), Spec: networkingv1.NetworkPolicySpec{PodSelector: metav1.LabelSelector{MatchLabels: map[string]string{"app": "web"}}},
		})
		if notes := c.run(t.Context(), c.verifier(), o).Notes; len(notes) != 1 || !strings.HasPrefix(notes[0], "NetworkPolicy deny-all applies") {
			t.Errorf("got %q", notes)
		}
	})
}
