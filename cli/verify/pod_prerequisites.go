package verify

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"underlay/internal/lists"
)

// createPodPrerequisites creates what the pods need: their ServiceAccount, and copies of the images' pull secrets.
func (r *run) createPodPrerequisites(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if !r.scope.shared() {
		account := &v1.ServiceAccount{ObjectMeta: r.objectMeta(r.scope.accountName())}
		if _, err := createWithRetry(ctx, r.Kubernetes.CoreV1().ServiceAccounts(r.scope.namespace).Create, account); err != nil {
			return fmt.Errorf("create a ServiceAccount: %w", err)
		}
	}
	for i, name := range r.neededPullSecrets(ctx) {
		if name.Namespace == r.scope.namespace {
			r.pullSecrets = append(r.pullSecrets, v1.LocalObjectReference{Name: name.Name})
			continue
		}
		copyName := r.scope.objectName("pull-" + strconv.Itoa(i))
		switch err := r.copySecret(ctx, name, copyName); {
		case err == nil:
			r.pullSecrets = append(r.pullSecrets, v1.LocalObjectReference{Name: copyName})
			r.copiedSecrets = append(r.copiedSecrets, copyName)
		case ctx.Err() == nil:
			r.addNote("The probes run without the pull secret %s: %v.", name, err)
		}
	}
	return nil
}

// neededPullSecrets returns the pull secrets of the options and of the images. A namespace that existed before the run
// can be read by other users, so a secret is copied there only if the options name it. In such a namespace, the pull
// secrets of its default ServiceAccount replace the images' secrets from other namespaces.
func (r *run) neededPullSecrets(ctx context.Context) []types.NamespacedName {
	var found []types.NamespacedName
	for _, image := range r.Images {
		found = appendNew(found, image.PullSecrets...)
		found = appendNew(found, r.pullSecretsOf(ctx, image.Account)...)
	}
	if r.scope.shared() {
		found = lists.Filter(found, func(name types.NamespacedName) bool { return name.Namespace == r.scope.namespace })
		found = appendNew(found, r.pullSecretsOf(ctx, types.NamespacedName{Namespace: r.scope.namespace, Name: "default"})...)
	}
	return appendNew(slices.Clone(r.PullSecrets), found...)
}

// pullSecretsOf returns the pull secrets of a ServiceAccount, whose name may be empty. It ignores errors: if an image
// needs one of these secrets, its pull fails, and that failure is reported.
func (r *run) pullSecretsOf(ctx context.Context, account types.NamespacedName) []types.NamespacedName {
	if account.Name == "" {
		return nil
	}
	found, err := r.Kubernetes.CoreV1().ServiceAccounts(account.Namespace).Get(ctx, account.Name, metav1.GetOptions{})
	if err != nil {
		return nil
	}
	return lists.Map(found.ImagePullSecrets, func(secret v1.LocalObjectReference) types.NamespacedName {
		return types.NamespacedName{Namespace: account.Namespace, Name: secret.Name}
	})
}

func (r *run) copySecret(ctx context.Context, from types.NamespacedName, to string) error {
	secret, err := r.Kubernetes.CoreV1().Secrets(from.Namespace).Get(ctx, from.Name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	if secret.Type != v1.SecretTypeDockerConfigJson && secret.Type != v1.SecretTypeDockercfg {
		return fmt.Errorf("its type is %s", secret.Type)
	}
	_, err = createWithRetry(ctx, r.Kubernetes.CoreV1().Secrets(r.scope.namespace).Create, &v1.Secret{ObjectMeta: r.objectMeta(to), Type: secret.Type, Data: secret.Data})
	return err
}
