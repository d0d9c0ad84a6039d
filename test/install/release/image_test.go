package release_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
)

// descriptor points to a part of an image
// (https://github.com/opencontainers/image-spec/blob/main/descriptor.md).
type descriptor struct {
	MediaType, Digest string
	Size              int
	Annotations       map[string]string
}

// checkImage follows an OCI image layout from its index to the last layer: everything is
// there, as long as it should be, and has the content that its name promises.
func checkImage(t *testing.T, archive, name string) {
	t.Helper()
	all := contents(t, archive)
	if got := strings.Join(strings.Fields(string(all["oci-layout"])), ""); got != `{"imageLayoutVersion":"1.0.0"}` {
		t.Errorf("%s: oci-layout: got %q", archive, got)
	}
	var top struct{ Manifests []descriptor }
	if err := json.Unmarshal(all["index.json"], &top); err != nil || len(top.Manifests) != 1 {
		t.Fatalf("%s: index.json: %v, %s", archive, err, all["index.json"])
	}
	if got := top.Manifests[0].Annotations["org.opencontainers.image.ref.name"]; got != name {
		t.Errorf("%s: got the name %q, want %q", archive, got, name)
	}
	if layers := follow(t, all, top.Manifests[0]); layers == 0 {
		t.Errorf("%s leads to no layer", archive)
	}
}

// follow checks a part and what it points to, and counts the layers.
func follow(t *testing.T, all map[string][]byte, part descriptor) (layers int) {
	t.Helper()
	content := all["blobs/"+strings.Replace(part.Digest, ":", "/", 1)]
	if sum := fmt.Sprintf("sha256:%x", sha256.Sum256(content)); sum != part.Digest || len(content) != part.Size {
		t.Fatalf("%s: got %d bytes with %s, want %d", part.Digest, len(content), sum, part.Size)
	}
	if !strings.HasSuffix(part.MediaType, "+json") {
		unzipped, err := gzip.NewReader(bytes.NewReader(content))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := tar.NewReader(unzipped).Next(); err != nil {
			t.Errorf("%s is no layer: %v", part.Digest, err)
		}
		return 1
	}
	var next struct {
		Manifests, Layers []descriptor
		Config            json.RawMessage
	}
	if err := json.Unmarshal(content, &next); err != nil {
		t.Fatalf("%s: %v", part.Digest, err)
	}
	var config descriptor
	if json.Unmarshal(next.Config, &config) == nil && config.Digest != "" {
		next.Manifests = append(next.Manifests, config)
	}
	for _, below := range append(next.Manifests, next.Layers...) {
		layers += follow(t, all, below)
	}
	return layers
}

func contents(t *testing.T, archive string) map[string][]byte {
	t.Helper()
	file, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	all := map[string][]byte{}
	for reader := tar.NewReader(file); ; {
		header, err := reader.Next()
		if errors.Is(err, io.EOF) {
			return all
		}
		if err != nil {
			t.Fatal(err)
		}
		if all[header.Name], err = io.ReadAll(reader); err != nil {
			t.Fatal(err)
		}
	}
}
