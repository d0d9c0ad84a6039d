package migration

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"underlay/internal/rights"
)

// ErrUnknownAccount means that a program's kubeconfig cannot be read or does not identify a user.
var ErrUnknownAccount = errors.New("its kubeconfig cannot be read from here")

// Account returns the subject that the program authenticates as.
func (r *Running) Account(ctx context.Context) (rbacv1.Subject, error) {
	file := r.Settings.Given["kubeconfig"]
	if file == "" {
		return rights.ServiceAccount(r.Meta.Namespace, r.Workload.Account()), nil
	}
	_, user, err := r.kubeconfig(ctx, file)
	if err != nil {
		return rbacv1.Subject{}, fmt.Errorf("%w: %s, %w", ErrUnknownAccount, file, err)
	}
	certificate, token := user.ClientCertificateData, user.Token
	if user.ClientCertificate != "" {
		certificate, _ = r.pod.read(ctx, user.ClientCertificate) // on error, no user is identified
	}
	if user.TokenFile != "" {
		content, _ := r.pod.read(ctx, user.TokenFile) // as above
		token = strings.TrimSpace(string(content))
	}
	if name := nameIn(certificate, token); name != "" {
		return rights.User(name), nil
	}
	return rbacv1.Subject{}, fmt.Errorf("%w: %s does not identify a user", ErrUnknownAccount, file)
}

// kubeconfig reads the program's kubeconfig.
func (r *Running) kubeconfig(ctx context.Context, file string) (*clientcmdapi.Cluster, *clientcmdapi.AuthInfo, error) {
	text, err := r.pod.read(ctx, file)
	if err != nil {
		return nil, nil, err
	}
	cfg, err := clientcmd.Load(text)
	if err != nil {
		return nil, nil, errors.New("it is not a kubeconfig") // the error may quote it
	}
	chosen := cfg.Contexts[cfg.CurrentContext]
	if chosen == nil || cfg.AuthInfos[chosen.AuthInfo] == nil || cfg.Clusters[chosen.Cluster] == nil {
		return nil, nil, errors.New("its current context has no cluster or no user")
	}
	return cfg.Clusters[chosen.Cluster], cfg.AuthInfos[chosen.AuthInfo], nil
}

// Other returns the address of the cluster that the program manages if its API server has a different CA than the
// cluster that the program runs in. It returns "" if the cluster is the same or cannot be determined.
func (r *Running) Other(ctx context.Context) string {
	file := r.Settings.Given["kubeconfig"]
	if file == "" {
		return ""
	}
	served, _, err := r.kubeconfig(ctx, file)
	if err != nil {
		return ""
	}
	authority := served.CertificateAuthorityData
	if served.CertificateAuthority != "" {
		authority, _ = r.pod.read(ctx, served.CertificateAuthority) // without it nothing is known
	}
	own := r.pod.configMap(ctx, "kube-root-ca.crt")["ca.crt"]
	first, _ := pem.Decode(authority)
	if first == nil || len(own) == 0 {
		return ""
	}
	for block, rest := pem.Decode(own); block != nil; block, rest = pem.Decode(rest) {
		if bytes.Equal(block.Bytes, first.Bytes) {
			return ""
		}
	}
	return served.Server
}

// nameIn is the user of a client certificate, or of a ServiceAccount's token.
func nameIn(certificate []byte, token string) string {
	if block, _ := pem.Decode(certificate); block != nil {
		if parsed, err := x509.ParseCertificate(block.Bytes); err == nil {
			return parsed.Subject.CommonName
		}
	}
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return ""
	}
	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil {
		return ""
	}
	var claims struct {
		Subject string `json:"sub"`
	}
	if json.Unmarshal(payload, &claims) != nil {
		return ""
	}
	return claims.Subject
}

// component is the program's name among those that need rights.
func (p Program) component() rights.Component {
	if p == Driver {
		return rights.CinderCSI
	}
	return rights.CloudControllerManager
}

// Rights returns those that Underlay's controller manager needs with the flags of the workload. The arguments say that
// more than its flags turns a feature off.
func (r *Running) Rights(routesOff, servicesOff bool) []rights.Right {
	routesOff, servicesOff = routesOff || r.Settings.RoutesOff() != "", servicesOff || r.Settings.ServicesOff() != ""
	lease := r.Lease()
	off := map[rights.Feature]bool{
		rights.Routes: routesOff, rights.LoadBalancers: servicesOff, rights.PodMembers: routesOff || servicesOff,
		// The account already has the rights for a lease of another name, and Underlay's roles do not.
		rights.LeaderElection: lease == nil || *lease != Lease{Namespace: metav1.NamespaceSystem, Name: "cloud-controller-manager"},
	}
	return slices.DeleteFunc(rights.ControllerManager(), func(right rights.Right) bool { return off[right.Feature] })
}
