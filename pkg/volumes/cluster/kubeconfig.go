package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/client-go/tools/clientcmd/api/latest"
	v1 "k8s.io/client-go/tools/clientcmd/api/v1"
	"sigs.k8s.io/yaml"

	"underlay/internal/smallfile"
	"underlay/internal/text"
)

// config returns the address of the API server and the credentials, as their files have them now.
func (o Options) config() (*rest.Config, error) {
	if len(o.Kubeconfig) == 0 {
		return o.fromPod(), nil
	}
	config, err := o.fromKubeconfig()
	if err != nil { // clientcmd quotes a proxy-url with its password
		return nil, text.Error(fmt.Errorf("kubeconfig %s: %w", strings.Join(o.Kubeconfig, string(filepath.ListSeparator)), err))
	}
	return config, nil
}

// fromPod returns the configuration for the Pod's service account. It uses no proxy and sends no token over plain HTTP,
// so that only the API server gets the token.
func (o Options) fromPod() *rest.Config {
	config := &rest.Config{Host: o.URL, Proxy: func(*http.Request) (*url.URL, error) { return nil, nil }}
	if o.Folder != "" && !strings.HasPrefix(o.URL, "http://") {
		config.BearerTokenFile, config.CAFile = filepath.Join(o.Folder, "token"), filepath.Join(o.Folder, "ca.crt")
	}
	return config
}

func (o Options) fromKubeconfig() (*rest.Config, error) {
	all, err := load(o.Kubeconfig)
	if err != nil {
		return nil, err
	}
	current := all.Contexts[all.CurrentContext]
	switch {
	case all.CurrentContext == "":
		return nil, errors.New("there is no current-context: choose one with kubectl config use-context")
	case current == nil:
		return nil, fmt.Errorf("the current-context %q is not among its contexts", all.CurrentContext)
	case all.Clusters[current.Cluster] == nil:
		return nil, fmt.Errorf("the context %q names the cluster %q, which does not exist", all.CurrentContext, current.Cluster)
	case all.AuthInfos[current.AuthInfo] == nil:
		return nil, fmt.Errorf("the context %q names the user %q, which does not exist", all.CurrentContext, current.AuthInfo)
	}
	cluster := all.Clusters[current.Cluster]
	if o.URL != "" { // tls-server-name belongs to the replaced server
		cluster.Server, cluster.TLSServerName = o.URL, ""
	}
	if cluster.Server == "" {
		return nil, errors.New("the cluster has no server")
	}
	current.Namespace = "" // the driver does not use it, so an invalid one must not cause an error
	if err := normalizeKubeconfig(cluster, all.AuthInfos[current.AuthInfo]); err != nil {
		return nil, err
	}
	config, err := clientcmd.NewNonInteractiveClientConfig(*all, all.CurrentContext, &clientcmd.ConfigOverrides{}, nil).ClientConfig()
	if err == nil && config.BearerTokenFile != "" && strings.TrimSpace(config.BearerToken) == "" {
		return nil, fmt.Errorf("tokenFile %s is empty", config.BearerTokenFile)
	}
	return config, err
}

// normalizeKubeconfig resolves ambiguities that clientcmd would reject. Inline data take precedence over a file, and
// other credentials over an exec plugin. An exec plugin needs no interactiveMode, and a server with TLS settings needs
// no scheme.
//
// It also reads the certificate files, so that client-go starts no goroutine to watch them.
func normalizeKubeconfig(cluster *api.Cluster, user *api.AuthInfo) error {
	for _, field := range []struct {
		name string
		file *string
		data *[]byte
	}{
		{"certificate-authority", &cluster.CertificateAuthority, &cluster.CertificateAuthorityData},
		{"client-certificate", &user.ClientCertificate, &user.ClientCertificateData},
		{"client-key", &user.ClientKey, &user.ClientKeyData},
	} {
		if len(*field.data) == 0 && *field.file != "" {
			var err error
			if *field.data, err = smallfile.Read(*field.file); err != nil {
				return fmt.Errorf("read %s: %w", field.name, err)
			}
		}
		*field.file = ""
	}
	if cmp.Or(user.Token, user.TokenFile, user.Username, user.Password) != "" || len(user.ClientCertificateData) > 0 {
		user.Exec = nil
	}
	if !strings.Contains(cluster.Server, "://") && (cluster.InsecureSkipTLSVerify || len(cluster.CertificateAuthorityData) > 0) {
		cluster.Server = "https://" + cluster.Server
	}
	if user.Exec != nil {
		if user.Exec.InteractiveMode == api.AlwaysExecInteractiveMode {
			return fmt.Errorf("the exec plugin %s has interactiveMode Always, but the driver cannot prompt for input", user.Exec.Command)
		}
		user.Exec.InteractiveMode = api.NeverExecInteractiveMode
	}
	return nil
}

// load merges the files: the first context, cluster or user of a name wins, and the first current context. If there
// are several files, some may be missing.
func load(files []string) (*api.Config, error) {
	all, found := api.NewConfig(), false
	for _, file := range slices.Backward(files) {
		c, err := loadFile(file)
		if len(files) > 1 && errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		all.CurrentContext, found = cmp.Or(c.CurrentContext, all.CurrentContext), true
		maps.Copy(all.Contexts, c.Contexts)
		maps.Copy(all.Clusters, c.Clusters)
		maps.Copy(all.AuthInfos, c.AuthInfos)
	}
	if !found {
		return nil, errors.New("none of the files exists")
	}
	return all, nil
}

var yamlLine = regexp.MustCompile(`line \d+`)

// loadFile reads one kubeconfig. Unlike clientcmd.LoadFromFile, it limits the size of the file, quotes no secret in
// errors, and accepts a token that looks like a number and a name that occurs twice.
func loadFile(file string) (*api.Config, error) {
	content, err := smallfile.Read(file)
	if err != nil {
		return nil, err
	}
	var stored v1.Config
	if err := yaml.Unmarshal(content, &stored); err != nil {
		if strings.Contains(err.Error(), "base64") {
			return nil, fmt.Errorf("%s is not a kubeconfig: a value whose name ends in -data is not base64", file)
		}
		return nil, fmt.Errorf("%s is not a kubeconfig: see %s", file, cmp.Or(yamlLine.FindString(err.Error()), "kubectl config view"))
	}
	stored.Contexts = firstOfEach(stored.Contexts, func(c v1.NamedContext) string { return c.Name })
	stored.Clusters = firstOfEach(stored.Clusters, func(c v1.NamedCluster) string { return c.Name })
	stored.AuthInfos = firstOfEach(stored.AuthInfos, func(u v1.NamedAuthInfo) string { return u.Name })
	c := api.NewConfig()
	if err := latest.Scheme.Convert(&stored, c, nil); err != nil {
		return nil, fmt.Errorf("%s is not a kubeconfig: an extension occurs twice", file)
	}
	for _, cluster := range c.Clusters {
		cluster.LocationOfOrigin = file
	}
	for _, user := range c.AuthInfos {
		user.LocationOfOrigin = file
	}
	return c, clientcmd.ResolveLocalPaths(c)
}

func firstOfEach[T any](all []T, name func(T) string) []T {
	seen := map[string]bool{}
	return slices.DeleteFunc(all, func(one T) bool {
		again := seen[name(one)]
		seen[name(one)] = true
		return again
	})
}
