package oci

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
)

// LoginAdvice says how to store the credentials that a Target uses.
const LoginAdvice = "Log in with docker login, podman login or helm registry login --registry-config ~/.docker/config.json"

// Target is a tag in a registry. Requests use what `docker login` or `podman login` has stored.
type Target struct{ tag name.Tag }

// NewTarget parses a full name. With insecure, the registry may speak plain HTTP. It makes no request.
func NewTarget(ref string, insecure bool) (Target, error) {
	options := []name.Option{name.WithDefaultRegistry("")}
	if insecure {
		options = append(options, name.Insecure)
	}
	tag, err := name.NewTag(ref, options...)
	switch {
	case err != nil:
		return Target{}, fmt.Errorf("%s is not the name of an image: %w", ref, err)
	case tag.RegistryStr() == "":
		return Target{}, fmt.Errorf("%s names no registry: begin it with a host, such as docker.io/", ref)
	case tag.RegistryStr() == exampleHost:
		return Target{}, fmt.Errorf("%s is only an example: set REGISTRY to yours", exampleHost)
	}
	return Target{tag}, nil
}

// Check returns an error if the registry would not take an image.
func (t Target) Check() error {
	if err := remote.CheckPushPermission(t.tag, authn.DefaultKeychain, remote.DefaultTransport); err != nil {
		return fmt.Errorf("reach %s: %w", t.tag.Context(), err)
	}
	return nil
}

// Exists reports whether the registry has the tag.
func (t Target) Exists(ctx context.Context) (bool, error) {
	_, err := remote.Head(t.tag, loggedIn(ctx)...)
	switch {
	case IsRefusal(err): // some registries deny requests for a repository that does not exist yet
		return false, nil
	case err != nil:
		return false, fmt.Errorf("look for %s: %w", t.tag, err)
	}
	return true, nil
}

// IsRefusal reports whether an error of Check is the registry's answer about the name or the user, and no outage.
func IsRefusal(err error) bool {
	answer := (*transport.Error)(nil)
	refusals := []int{http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound}
	return errors.As(err, &answer) && slices.Contains(refusals, answer.StatusCode)
}

// Push uploads the images, which become one if they are of several architectures, and returns the digest.
func (t Target) Push(ctx context.Context, images ...Image) (string, error) {
	top, err := assemble(images)
	if err != nil {
		return "", err
	}
	manifest, _ := top.(remote.Taggable) // an image and an index both are
	if err := remote.Push(t.tag, manifest, loggedIn(ctx)...); err != nil {
		return "", fmt.Errorf("push %s: %w", t.tag, err)
	}
	digest, err := top.Digest()
	return digest.String(), err
}

func loggedIn(ctx context.Context) []remote.Option {
	return []remote.Option{remote.WithContext(ctx), remote.WithAuthFromKeychain(authn.DefaultKeychain)}
}
