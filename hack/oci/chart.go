package oci

import (
	"context"
	"encoding/json"
	"fmt"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/partial"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"sigs.k8s.io/yaml"
)

// The media types by which helm tells a chart from an image.
const (
	chartConfigType  types.MediaType = "application/vnd.cncf.helm.config.v1+json"
	chartContentType types.MediaType = "application/vnd.cncf.helm.chart.content.v1.tar+gzip"
)

// Chart is a packaged Helm chart.
type Chart struct {
	// Metadata is the text of its Chart.yaml.
	Metadata []byte
	// Archive is what `helm package` writes.
	Archive []byte
}

// PushChart uploads a chart as `helm push` does, and returns the digest. helm finds the chart only if the target's
// tag is the version of its Chart.yaml.
func (t Target) PushChart(ctx context.Context, chart Chart) (string, error) {
	digest, err := t.pushChart(ctx, chart)
	if err != nil {
		return "", fmt.Errorf("push %s: %w", t.tag, err)
	}
	return digest.String(), nil
}

func (t Target) pushChart(ctx context.Context, chart Chart) (v1.Hash, error) {
	metadata, err := yaml.YAMLToJSON(chart.Metadata)
	if err != nil {
		return v1.Hash{}, fmt.Errorf("read Chart.yaml: %w", err)
	}
	config, err := t.pushBlob(ctx, metadata, chartConfigType)
	if err != nil {
		return v1.Hash{}, err
	}
	content, err := t.pushBlob(ctx, chart.Archive, chartContentType)
	if err != nil {
		return v1.Hash{}, err
	}
	manifest := chartManifest{SchemaVersion: 2, Type: types.OCIManifestSchema1, Config: *config, Layers: []v1.Descriptor{*content}}
	manifest.Annotations = sourceOf(t.tag.String())
	if err := remote.Put(t.tag, manifest, loggedIn(ctx)...); err != nil {
		return v1.Hash{}, err
	}
	return partial.Digest(manifest)
}

func (t Target) pushBlob(ctx context.Context, content []byte, mediaType types.MediaType) (*v1.Descriptor, error) {
	blob := static.NewLayer(content, mediaType)
	if err := remote.WriteLayer(t.tag.Context(), blob, loggedIn(ctx)...); err != nil {
		return nil, err
	}
	return partial.Descriptor(blob)
}

// chartManifest is a manifest that remote.Put takes.
type chartManifest struct {
	SchemaVersion int               `json:"schemaVersion"`
	Type          types.MediaType   `json:"mediaType"`
	Config        v1.Descriptor     `json:"config"`
	Layers        []v1.Descriptor   `json:"layers"`
	Annotations   map[string]string `json:"annotations,omitempty"`
}

// RawManifest returns the bytes that the registry stores.
func (m chartManifest) RawManifest() ([]byte, error) { return json.Marshal(m) }

// MediaType returns the content type of the upload, which registries compare with that in the manifest.
func (m chartManifest) MediaType() (types.MediaType, error) { return m.Type, nil }
