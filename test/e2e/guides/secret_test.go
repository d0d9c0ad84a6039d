package guides

import (
	"path/filepath"
	"strings"
	"testing"

	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/guide"
	"underlay/test/internal/testcluster"
)

// A user with a private CA has ca.crt in the Secret, and must not lose it by changing a setting. kubectl apply would
// delete a file that an earlier kubectl apply has written.
func TestUpdateCloudConf_KeepsOtherFiles(t *testing.T) {
	binaries := kubernetes(t)
	w := testcluster.Start(t, sandbox.Options{Binaries: binaries})
	update, _, _ := strings.Cut(guide.Block(t, "change-cloud-conf.md", "Update cloud.conf", "create secret"), "\n")
	prelude := "export KUBECONFIG='" + w.Kubeconfig() + "' PATH='" + filepath.Dir(binaries[kube.Kubectl]) + "':$PATH; cd $HOME\n"
	files := func() string {
		return shell(t, prelude+`kubectl -n kube-system get secret cloud-config -o go-template='{{range .data}}{{base64decode .}}{{end}}'`)
	}

	shell(t, prelude+`echo first CA > ca.crt; echo first settings > cloud.conf
kubectl -n kube-system create secret generic cloud-config --from-file=cloud.conf --from-file=ca.crt --dry-run=client -o yaml | kubectl apply -f -`)
	shell(t, prelude+"echo second settings > cloud.conf\n"+update)
	if got, want := files(), "first CA\nsecond settings"; got != want {
		t.Errorf("after an update of cloud.conf: got %q, want %q", got, want)
	}

	withCA := strings.Replace(update, "--from-file=cloud.conf", "--from-file=cloud.conf --from-file=ca.crt", 1)
	shell(t, prelude+"echo second CA > ca.crt; echo third settings > cloud.conf\n"+withCA)
	if got, want := files(), "second CA\nthird settings"; got != want {
		t.Errorf("after an update of both files: got %q, want %q", got, want)
	}
}
