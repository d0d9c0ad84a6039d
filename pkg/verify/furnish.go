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

// furnish creates what the pods need: their account, and copies of the images' pull secrets.
func (r *run) furnish(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if !r.home.shared() {
		account := &v1.ServiceAccount{ObjectMeta: r.meta(r.home.account())}
		if _, err := create(ctx, r.Kubernetes.CoreV1().ServiceAccounts(r.home.namespace).Create, account); err != nil {
			return fmt.Errorf("create a ServiceAccount: %w", err)
		}
	}
	for i, name := range r.wantedSecrets(ctx) {
		if name.Namespace == r.home.namespace {
			r.pullSecrets = append(r.pullSecrets, v1.LocalObjectReference{Name: name.Name})
			continue
		}
		copyName := r.home.name("pull-" + strconv.Itoa(i))
		switch err := r.copySecret(ctx, name, copyName); {
		case err == nil:
			r.pullSecrets = append(r.pullSecrets, v1.LocalObjectReference{Name: copyName})
			r.copiedSecrets = append(r.copiedSecrets, copyName)
		case ctx.Err() == nil:
			r.note("The probes run without the pull secret %s: %v.", name, err)
		}
	}
	return nil
}

// wantedSecrets returns the pull secrets of the options and of the images. Others can read a shared namespace, so it
// gets no copy that the user has not asked for; the secrets of its default account take their place.
func (r *run) wantedSecrets(ctx context.Context) []types.NamespacedName {
	var found []types.NamespacedName
	for _, image := range r.Images {
		found = appendNew(found, image.PullSecrets...)
		found = appendNew(found, r.secretsOf(ctx, image.Account)...)
	}
	if r.home.shared() {
		found = lists.Filter(found, func(name types.NamespacedName) bool { return name.Namespace == r.home.namespace })
		found = appendNew(found, r.secretsOf(ctx, types.NamespacedName{Namespace: r.home.namespace, Name: "default"})...)
	}
	return appendNew(slices.Clone(r.PullSecrets), found...)
}

// secretsOf returns the pull secrets of an account, which may be empty. Where the account cannot be read and has a
// secret, the failed pull says so.
func (r *run) secretsOf(ctx context.Context, account types.NamespacedName) []types.NamespacedName {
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
	_, err = create(ctx, r.Kubernetes.CoreV1().Secrets(r.home.namespace).Create, &v1.Secret{ObjectMeta: r.meta(to), Type: secret.Type, Data: secret.Data})
	return err
}
