package cluster

import (
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"

	"sigs.k8s.io/yaml"

	"underlay/internal/smallfile"
)

// kubeconfig has the parts of a kubeconfig that say how to reach the API server
// (https://kubernetes.io/docs/reference/config-api/kubeconfig.v1/).
type kubeconfig struct {
	CurrentContext string `json:"current-context"`
	Contexts       []struct {
		Name    string `json:"name"`
		Context struct {
			Cluster string `json:"cluster"`
			User    string `json:"user"`
		} `json:"context"`
	} `json:"contexts"`
	Clusters []struct {
		Name    string        `json:"name"`
		Cluster clusterConfig `json:"cluster"`
	} `json:"clusters"`
	Users []struct {
		Name string     `json:"name"`
		User userConfig `json:"user"`
	} `json:"users"`
}

type clusterConfig struct {
	Server     string `json:"server"`
	ServerName string `json:"tls-server-name"`
	Insecure   bool   `json:"insecure-skip-tls-verify"`
	CAFile     string `json:"certificate-authority"`
	CA         []byte `json:"certificate-authority-data"`
	Proxy      string `json:"proxy-url"`
	Extensions []struct {
		Name      string          `json:"name"`
		Extension json.RawMessage `json:"extension"`
	} `json:"extensions"`
}

type userConfig struct {
	CertificateFile string              `json:"client-certificate"`
	Certificate     []byte              `json:"client-certificate-data"`
	KeyFile         string              `json:"client-key"`
	Key             []byte              `json:"client-key-data"`
	Token           string              `json:"token"`
	TokenFile       string              `json:"tokenFile"`
	Username        string              `json:"username"`
	Password        string              `json:"password"`
	As              string              `json:"as"`
	AsUID           string              `json:"as-uid"`
	AsGroups        []string            `json:"as-groups"`
	AsExtra         map[string][]string `json:"as-user-extra"`
	Exec            *execConfig         `json:"exec"`
	AuthProvider    *struct {
		Name string `json:"name"`
	} `json:"auth-provider"`
}

// fromKubeconfig returns the connection of the current context.
func (o Options) fromKubeconfig() (connection, error) {
	a, err := o.current()
	if err != nil {
		return connection{}, fmt.Errorf("kubeconfig %s: %w", strings.Join(o.Kubeconfig, string(filepath.ListSeparator)), err)
	}
	return a, nil
}

func (o Options) current() (connection, error) {
	c, err := load(o.Kubeconfig)
	if err != nil {
		return connection{}, err
	}
	cluster, user, err := c.currentContext()
	if err != nil {
		return connection{}, err
	}
	if o.URL != "" { // tls-server-name belongs to the replaced server
		cluster.Server, cluster.ServerName = o.URL, ""
	}
	a := connection{header: http.Header{}, proxy: http.ProxyFromEnvironment}
	if err := cluster.apply(&a); err != nil {
		return connection{}, err
	}
	if strings.HasPrefix(a.url, "http://") { // no credentials in clear text
		return a, nil
	}
	if err := user.apply(&a); err != nil {
		return connection{}, err
	}
	if a.exec != nil {
		a.exec.cluster = cluster.forPlugin(a.url)
	}
	return a, nil
}

// load merges the files. The first context, cluster or user of a name wins, and the first current
// context. If there are several files, some may be missing.
func load(files []string) (*kubeconfig, error) {
	all, found := &kubeconfig{}, false
	for _, file := range files {
		text, err := smallfile.Read(file)
		if len(files) > 1 && errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		var c kubeconfig
		if err := yaml.Unmarshal(text, &c); err != nil {
			return nil, fmt.Errorf("%s is not a kubeconfig%s", file, errorPosition(err))
		}
		c.resolve(filepath.Dir(file))
		if all.CurrentContext == "" {
			all.CurrentContext = c.CurrentContext
		}
		all.Contexts, all.Clusters, all.Users = append(all.Contexts, c.Contexts...), append(all.Clusters, c.Clusters...), append(all.Users, c.Users...)
		found = true
	}
	if !found {
		return nil, errors.New("none of the files exists")
	}
	return all, nil
}

var yamlLine = regexp.MustCompile(`line \d+`)

// errorPosition returns the line of a YAML error. The rest of the error quotes the file and may
// contain tokens.
func errorPosition(err error) string {
	var data base64.CorruptInputError
	switch line := yamlLine.FindString(err.Error()); {
	case errors.As(err, &data):
		return ": a value whose name ends in -data is not base64"
	case line != "":
		return ": see " + line
	default:
		return ""
	}
}

// resolve resolves paths relative to the directory of their file.
func (c *kubeconfig) resolve(folder string) {
	paths := []*string{}
	for i := range c.Clusters {
		paths = append(paths, &c.Clusters[i].Cluster.CAFile)
	}
	for i := range c.Users {
		u := &c.Users[i].User
		paths = append(paths, &u.CertificateFile, &u.KeyFile, &u.TokenFile)
		if u.Exec != nil && strings.ContainsRune(u.Exec.Command, filepath.Separator) { // else it is looked up in PATH
			paths = append(paths, &u.Exec.Command)
		}
	}
	for _, path := range paths {
		if *path != "" && !filepath.IsAbs(*path) {
			*path = filepath.Join(folder, *path)
		}
	}
}

// currentContext returns the cluster and the user of the current context.
func (c *kubeconfig) currentContext() (cluster clusterConfig, user userConfig, err error) {
	if c.CurrentContext == "" {
		return cluster, user, errors.New("there is no current-context: choose one with kubectl config use-context")
	}
	for _, context := range c.Contexts {
		if context.Name != c.CurrentContext {
			continue
		}
		return c.named(context.Context.Cluster, context.Context.User)
	}
	return cluster, user, fmt.Errorf("the current-context %q is not among its contexts", c.CurrentContext)
}

func (c *kubeconfig) named(clusterName, userName string) (cluster clusterConfig, user userConfig, err error) {
	hasCluster, hasUser := false, false
	for i := len(c.Clusters) - 1; i >= 0; i-- { // the first wins
		if c.Clusters[i].Name == clusterName {
			cluster, hasCluster = c.Clusters[i].Cluster, true
		}
	}
	for i := len(c.Users) - 1; i >= 0; i-- {
		if c.Users[i].Name == userName {
			user, hasUser = c.Users[i].User, true
		}
	}
	switch {
	case !hasCluster:
		err = fmt.Errorf("the context %q names the cluster %q, which does not exist", c.CurrentContext, clusterName)
	case !hasUser:
		err = fmt.Errorf("the context %q names the user %q, which does not exist", c.CurrentContext, userName)
	}
	return cluster, user, err
}

// apply sets the address of the server and how it is verified.
func (c *clusterConfig) apply(a *connection) error {
	if len(c.CA) == 0 && c.CAFile != "" {
		text, err := smallfile.Read(c.CAFile)
		if err != nil {
			return fmt.Errorf("read certificate-authority: %w", err)
		}
		c.CA = text
	}
	a.tls = &tls.Config{MinVersion: tls.VersionTLS12, ServerName: c.ServerName, InsecureSkipVerify: c.Insecure} //nolint:gosec // as the file says
	if len(c.CA) > 0 {
		if c.Insecure {
			return errors.New("insecure-skip-tls-verify and certificate-authority are both set: remove one of them")
		}
		roots, err := certPool(c.CA)
		if err != nil {
			return fmt.Errorf("the certificate-authority %w", err)
		}
		a.tls.RootCAs = roots
	}
	if c.Server == "" {
		return errors.New("the cluster has no server")
	}
	var err error
	if a.url, err = serverURL(c.Server, c.Insecure || len(c.CA) > 0); err != nil {
		return err
	}
	if c.Proxy == "" {
		return nil
	}
	proxy, err := url.Parse(c.Proxy)
	if err != nil || proxy.Host == "" || proxy.Scheme != "http" && proxy.Scheme != "https" && proxy.Scheme != "socks5" {
		return errors.New("proxy-url is not a URL that begins with http://, https:// or socks5://")
	}
	a.proxy = http.ProxyURL(proxy)
	return nil
}

// apply sets the credentials. As for kubectl, an exec plugin is used only if nothing else
// identifies the user.
func (u *userConfig) apply(a *connection) error {
	if u.AuthProvider != nil {
		return fmt.Errorf("the user has an auth-provider, %q, which is not supported: use a token, a client certificate or an exec plugin", u.AuthProvider.Name)
	}
	token, err := u.token()
	if err != nil {
		return err
	}
	certificate, err := u.certificate()
	if err != nil {
		return err
	}
	basic := u.Username != "" || u.Password != ""
	switch {
	case token != "" && basic:
		return errors.New("the user has a token and a password: remove one of them")
	case token != "":
		a.header.Set("Authorization", "Bearer "+token)
	case basic:
		a.header.Set("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(u.Username+":"+u.Password)))
	}
	if certificate != nil {
		a.tls.Certificates = []tls.Certificate{*certificate}
	}
	if token == "" && !basic && certificate == nil && u.Exec != nil {
		if err := u.Exec.check(); err != nil {
			return err
		}
		a.exec = u.Exec
	}
	return u.impersonate(a.header)
}

// token returns the content of tokenFile, which may be renewed, or else the token of the file.
func (u *userConfig) token() (string, error) {
	if u.TokenFile == "" {
		return u.Token, nil
	}
	text, err := smallfile.Read(u.TokenFile)
	token := strings.TrimSpace(string(text))
	switch {
	case token != "":
		return token, nil
	case u.Token != "":
		return u.Token, nil
	case err != nil:
		return "", fmt.Errorf("read tokenFile: %w", err)
	default:
		return "", fmt.Errorf("tokenFile %s is empty", u.TokenFile)
	}
}

func (u *userConfig) certificate() (*tls.Certificate, error) {
	certificate, err := dataOrFile(u.Certificate, u.CertificateFile)
	if err != nil {
		return nil, fmt.Errorf("read client-certificate: %w", err)
	}
	if len(certificate) == 0 {
		return nil, nil //nolint:nilnil // there is none
	}
	key, err := dataOrFile(u.Key, u.KeyFile)
	if err != nil {
		return nil, fmt.Errorf("read client-key: %w", err)
	}
	pair, err := tls.X509KeyPair(certificate, key)
	if err != nil {
		return nil, fmt.Errorf("use client-certificate and client-key: %w", err)
	}
	return &pair, nil
}

func dataOrFile(data []byte, file string) ([]byte, error) {
	if len(data) > 0 || file == "" {
		return data, nil
	}
	return smallfile.Read(file)
}

// impersonate sets the headers of
// https://kubernetes.io/docs/reference/access-authn-authz/authentication/#user-impersonation.
func (u *userConfig) impersonate(header http.Header) error {
	if u.As == "" {
		if u.AsUID != "" || len(u.AsGroups) > 0 || len(u.AsExtra) > 0 {
			return errors.New("the user has as-uid, as-groups or as-user-extra without as")
		}
		return nil
	}
	header.Set("Impersonate-User", u.As)
	if u.AsUID != "" {
		header.Set("Impersonate-Uid", u.AsUID)
	}
	for _, group := range u.AsGroups {
		header.Add("Impersonate-Group", group)
	}
	for key, values := range u.AsExtra {
		for _, value := range values {
			header.Add("Impersonate-Extra-"+strings.ReplaceAll(url.QueryEscape(key), "+", "%20"), value)
		}
	}
	return nil
}
