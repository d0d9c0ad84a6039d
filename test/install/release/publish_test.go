package release_test

import (
	"encoding/base64"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/validate"

	"underlay/test/internal/helm"
)

// imageOfChart has the name of each chart's image.
var imageOfChart = map[string]string{
	"openstack-cloud-controller-manager": "openstack-cloud-controller-manager",
	"openstack-cinder-csi":               "cinder-csi-plugin",
}

// TestPublish_ToLoopback runs make publish as the workflow does, and uses the registry as a user does.
func TestPublish_ToLoopback(t *testing.T) {
	host := startRegistry(t, "")
	out := runMake(t, "publish", "REGISTRY="+host+"/Some-Team/Underlay", "TAG="+version)
	published := host + "/some-team/underlay"
	run(t, out, "sha256sum", "--check", "--strict", "SHA256SUMS")

	t.Run("the images are those of the archives", func(t *testing.T) {
		for _, program := range imageOfChart {
			tag, err := name.NewTag(published + "/" + program + ":" + version)
			if err != nil {
				t.Fatal(err)
			}
			image, err := remote.Image(tag, remote.WithAuthFromKeychain(authn.DefaultKeychain))
			if err != nil {
				t.Fatal(err)
			}
			if err := validate.Image(image); err != nil {
				t.Errorf("%s: %v", tag, err)
			}
			digest, err := image.Digest()
			index := contents(t, filepath.Join(out, program+"-"+version+"-image-linux-"+runtime.GOARCH+".tar"))["index.json"]
			if err != nil || !strings.Contains(string(index), digest.String()) {
				t.Errorf("%s is %s, %v; the archive has %s", tag, digest, err, index)
			}
		}
	})
	for _, major := range []helm.Version{helm.V3, helm.V4} {
		t.Run("helm "+string(major)+" finds the newest charts, which name their images", func(t *testing.T) {
			for chart, program := range imageOfChart {
				home, url := t.TempDir(), "oci://"+published+"/charts/"+chart
				runHelm(t, major, home, "pull", url)
				archive := chart + "-" + strings.TrimPrefix(version, "v") + ".tgz"
				if read(t, filepath.Join(home, archive)) != read(t, filepath.Join(out, archive)) {
					t.Errorf("%s differs from the release's file", url)
				}
				manifest := runHelm(t, major, home, "template", url, "--api-versions=apps/v1/DaemonSet")
				if want := `image: "` + published + "/" + program + ":" + version + `"`; !strings.Contains(manifest, want) {
					t.Errorf("%s lacks %s", url, want)
				}
			}
		})
	}
	t.Run("the commands of the notes work", func(t *testing.T) {
		commands := regexp.MustCompile(`(?m)^echo '(.*)' > (.*)\nhelm (.*)$`).FindAllStringSubmatch(read(t, filepath.Join(out, "RELEASE_NOTES.md")), -1)
		if len(commands) != len(imageOfChart) {
			t.Fatalf("got %q, want one for each chart", commands)
		}
		for _, command := range commands {
			values := filepath.Join(t.TempDir(), command[2])
			if err := os.WriteFile(values, []byte(command[1]), 0o600); err != nil {
				t.Fatal(err)
			}
			// Only install has a dry run that needs no cluster.
			args := strings.NewReplacer("upgrade --install", "install", "-f "+command[2], "-f "+values).Replace(command[3])
			output := runHelm(t, helm.V4, t.TempDir(), append(strings.Fields(args), "--dry-run=client")...)
			if !strings.Contains(output, "secretName: ") || strings.Contains(output, "example name") {
				t.Errorf("%s: got %s", command[0], output)
			}
			if strings.Contains(args, "cinder-csi") && !strings.Contains(output, "  name: cinder\n") {
				t.Errorf("%s creates no class cinder", command[0])
			}
		}
	})
}

// TestPublish_WithoutFolders: the registry answers as Docker Hub does to a name that is not ACCOUNT/NAME.
func TestPublish_WithoutFolders(t *testing.T) {
	account := startRegistry(t, "/v2/account/charts/") + "/account"
	runMake(t, "publish", "REGISTRY="+account)
	for _, major := range []helm.Version{helm.V3, helm.V4} {
		for chart, program := range imageOfChart {
			url := "oci://" + account + "/" + chart + "-chart"
			manifest := runHelm(t, major, t.TempDir(), "template", url, "--api-versions=apps/v1/DaemonSet")
			if want := `image: "` + account + "/" + program + ":" + version + `"`; !strings.Contains(manifest, want) {
				t.Errorf("helm %s: %s lacks %s", major, url, want)
			}
		}
	}
}

// startRegistry starts one on loopback that wants a password, and stores that as docker login does. It answers 401 to
// paths that begin with refused, unless that is "".
func startRegistry(t *testing.T, refused string) (host string) {
	t.Helper()
	store := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != "right" || refused != "" && strings.HasPrefix(r.URL.Path, refused) {
			w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		store.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	host, folder := server.Listener.Addr().String(), t.TempDir()
	login := fmt.Sprintf(`{"auths": {%q: {"auth": %q}}}`, host, base64.StdEncoding.EncodeToString([]byte("me:right")))
	if err := os.WriteFile(filepath.Join(folder, "config.json"), []byte(login), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("DOCKER_CONFIG", folder)
	return host
}

// runHelm runs a command of helm in a home of its own, without a cluster.
func runHelm(t *testing.T, major helm.Version, home string, args ...string) string {
	t.Helper()
	program, err := helm.Program(major)
	if err != nil {
		t.Fatal(err)
	}
	command := []string{"HELM_CACHE_HOME=" + home, "HELM_CONFIG_HOME=" + home, "HELM_DATA_HOME=" + home, "KUBECONFIG=" + os.DevNull, program}
	return run(t, home, "env", append(append(command, args...), "--plain-http")...)
}
