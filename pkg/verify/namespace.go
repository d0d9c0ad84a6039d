package verify

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/rand"
)

const (
	// manager is the value of managedBy on the namespace of a run, and begins its name.
	manager   = "underlay-verify"
	managedBy = "app.kubernetes.io/managed-by"
	// heartbeat is an annotation that a run changes while it lives. One that stays the same for silence was killed.
	// No clocks are compared.
	heartbeat       = "underlay-verify/heartbeat"
	heartbeatPeriod = 3 * time.Second
	silence         = 15 * time.Second
	// account is the ServiceAccount of the probes. It has no rights, and they get no token.
	account = "probe"
)

func (r *run) createNamespace(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	// An interrupted request could create the namespace after the cleanup.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
	defer cancel()
	var err error
	r.namespace, err = r.Kubernetes.CoreV1().Namespaces().Create(ctx, &v1.Namespace{ObjectMeta: metav1.ObjectMeta{
		Name:   manager + "-" + rand.String(5),
		Labels: map[string]string{managedBy: manager, "pod-security.kubernetes.io/enforce": "restricted"},
	}}, metav1.CreateOptions{})
	if err != nil {
		return fmt.Errorf("create a namespace for the probes: %w", err)
	}
	return nil
}

func (r *run) keepAlive(ctx context.Context) {
	for beat := 1; ; beat++ {
		if sleep(ctx, heartbeatPeriod); ctx.Err() != nil {
			return
		}
		patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%q}}}`, heartbeat, strconv.Itoa(beat))
		// The next beat makes up for a failed one.
		_, _ = r.Kubernetes.CoreV1().Namespaces().Patch(ctx, r.namespace.Name, types.MergePatchType, patch, metav1.PatchOptions{})
	}
}

// findAbandoned returns the namespaces of runs that were killed. It takes time only if there are those of other runs.
func (r *run) findAbandoned(ctx context.Context) []string {
	before := r.otherRuns(ctx)
	if len(before) == 0 {
		return nil
	}
	sleep(ctx, silence)
	if ctx.Err() != nil {
		return nil
	}
	var abandoned []string
	for name, beat := range r.otherRuns(ctx) {
		if earlier, known := before[name]; known && earlier == beat {
			abandoned = append(abandoned, name)
		}
	}
	slices.Sort(abandoned)
	return abandoned
}

// otherRuns returns the heartbeats by namespace.
func (r *run) otherRuns(ctx context.Context) map[string]string {
	bounded, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	list, err := r.Kubernetes.CoreV1().Namespaces().List(bounded, metav1.ListOptions{LabelSelector: managedBy + "=" + manager})
	if err != nil {
		if ctx.Err() == nil {
			r.note("Could not look for what earlier runs have left: %v.", err)
		}
		return nil
	}
	beats := map[string]string{}
	for i := range list.Items {
		if n := &list.Items[i]; n.Name != r.namespace.Name && strings.HasPrefix(n.Name, manager+"-") && n.DeletionTimestamp == nil {
			beats[n.Name] = n.Annotations[heartbeat]
		}
	}
	return beats
}

// furnish creates what the pods need: their account, and copies of the images' pull secrets.
func (r *run) furnish(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	core := r.Kubernetes.CoreV1()
	if _, err := core.ServiceAccounts(r.namespace.Name).Create(ctx, &v1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: account}}, metav1.CreateOptions{}); err != nil {
		return fmt.Errorf("create a ServiceAccount: %w", err)
	}
	secrets := slices.Clone(r.PullSecrets)
	for _, image := range r.Images {
		secrets = appendNew(secrets, image.PullSecrets...)
		if image.Account.Name == "" {
			continue
		}
		// Where the account cannot be read and has a secret, the failed pull says so.
		if found, err := core.ServiceAccounts(image.Account.Namespace).Get(ctx, image.Account.Name, metav1.GetOptions{}); err == nil {
			for _, secret := range found.ImagePullSecrets {
				secrets = appendNew(secrets, types.NamespacedName{Namespace: found.Namespace, Name: secret.Name})
			}
		}
	}
	for i, name := range secrets {
		copyName := "pull-" + strconv.Itoa(i)
		switch err := r.copySecret(ctx, name, copyName); {
		case err == nil:
			r.pullSecrets = append(r.pullSecrets, v1.LocalObjectReference{Name: copyName})
		case ctx.Err() == nil:
			r.note("The probes run without the pull secret %s: %v.", name, err)
		}
	}
	return nil
}

func (r *run) copySecret(ctx context.Context, from types.NamespacedName, to string) error {
	secret, err := r.Kubernetes.CoreV1().Secrets(from.Namespace).Get(ctx, from.Name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	if secret.Type != v1.SecretTypeDockerConfigJson && secret.Type != v1.SecretTypeDockercfg {
		return fmt.Errorf("its type is %s", secret.Type)
	}
	_, err = r.Kubernetes.CoreV1().Secrets(r.namespace.Name).Create(ctx,
		&v1.Secret{ObjectMeta: metav1.ObjectMeta{Name: to}, Type: secret.Type, Data: secret.Data}, metav1.CreateOptions{})
	return err
}
