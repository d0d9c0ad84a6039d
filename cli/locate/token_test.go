package locate_test

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	authenticationv1 "k8s.io/api/authentication/v1"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"

	"underlay/cli/locate"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/scripted"
)

func TestFind_TokenOfPod(t *testing.T) {
	local := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(local, []byte("of-this-machine"), 0o600); err != nil {
		t.Fatal(err)
	}
	pod := managerPod(inSecret)
	pod.ServiceAccountName = "ccm"
	pod.Volumes = append(pod.Volumes, v1.Volume{Name: "t", VolumeSource: v1.VolumeSource{Projected: &v1.ProjectedVolumeSource{
		Sources: []v1.VolumeProjection{{ServiceAccountToken: &v1.ServiceAccountTokenProjection{Audience: "keystone", Path: "token"}}},
	}}})
	pod.Containers[0].VolumeMounts = append(pod.Containers[0].VolumeMounts, v1.VolumeMount{Name: "t", MountPath: "/run/os"})
	const conf = "[Global]\nauth-url=http://cloud/v3\nauth-type=v3oidcaccesstoken\nidentity-provider=i\nprotocol=p\ntenant-id=p1\naccess-token-file="
	for name, c := range map[string]struct {
		file       string
		forbidden  bool
		sent, want string
	}{
		"projected":       {file: "/run/os/token", sent: "Bearer ccm.keystone", want: "requires another audience or other claims\ncorrect that"},
		"in a Secret":     {file: "/etc/config/token", sent: "Bearer of-the-secret", want: "requires another audience"},
		"no right":        {file: "/run/os/token", forbidden: true, want: "create a token of ServiceAccount kube-system/ccm: forbidden\npass a copy"},
		"on this machine": {file: local, want: "read access-token-file: open " + local},
	} {
		t.Run(name, func(t *testing.T) {
			client := kubetest.NewAPI(deployment("ccm", pod), secret(conf+c.file, "token", "of-the-secret"))
			client.PrependReactor("create", "serviceaccounts", func(a clienttesting.Action) (bool, runtime.Object, error) {
				if c.forbidden {
					return true, nil, apierrors.NewForbidden(a.GetResource().GroupResource(), "", errors.New("no"))
				}
				create := a.(clienttesting.CreateActionImpl)
				request := create.Object.(*authenticationv1.TokenRequest)
				request.Status.Token = create.Name + "." + strings.Join(request.Spec.Audiences, ".")
				return true, request, nil
			})
			sent, here := "", machine("", nil, nil)
			here.Transport = &scripted.Cloud{Service: func(_ int, r *http.Request) (*http.Response, error) {
				sent = r.Header.Get("Authorization")
				return scripted.Answer(http.StatusUnauthorized, "<html>"), nil
			}}
			s, err := locate.Find(t.Context(), client, locate.Flags{}, here)
			if err == nil {
				err = s.Cloud.Explain(s.Cloud.Client.Check(t.Context()))
			}
			if sent != c.sent || !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("sent %q and got %v, want %q and %q", sent, err, c.sent, c.want)
			}
		})
	}
}
