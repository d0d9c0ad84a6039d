package migration

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/config"
)

// systemCABundle is the path of the system CA bundle in the images.
const systemCABundle = "/etc/ssl/certs/ca-certificates.crt"

// ConfigFiles returns the container paths of the program's cloud.conf files.
func (r *Running) ConfigFiles() []string {
	var files []string
	for file := range strings.SplitSeq(r.Settings.Given["cloud-config"], ",") {
		if file != "" {
			files = append(files, file)
		}
	}
	return files
}

// FileSource is where a file in the container comes from.
type FileSource struct {
	// Place describes an object, a volume or a path: "Secret kube-system/cloud-config".
	Place string
	// Key is the name of the file in that object or volume, or "".
	Key string
	// Secret is the name of the Secret, if the place is one. It is in the workload's namespace.
	Secret string
}

// Where describes the source of a file in the container: "Secret kube-system/cloud-config, cloud.conf".
func (r *Running) Where(ctx context.Context, file string) string {
	source := r.Source(ctx, file)
	if source.Key == "" {
		return source.Place
	}
	return source.Place + ", " + source.Key
}

// Source returns the source of a file in the container.
func (r *Running) Source(ctx context.Context, file string) FileSource {
	mount, below := r.pod.mount(path.Clean(file))
	if mount == nil {
		return FileSource{Place: file}
	}
	at := slices.IndexFunc(r.Pod.Volumes, func(v v1.Volume) bool { return v.Name == mount.Name })
	if at < 0 {
		return FileSource{Place: file}
	}
	v, name := &r.Pod.Volumes[at], path.Join(mount.SubPath, below)
	inSecret := func(secret string, items []v1.KeyToPath) FileSource {
		return FileSource{Place: "Secret " + r.Meta.Namespace + "/" + secret, Key: keyAt(items, name), Secret: secret}
	}
	inConfigMap := func(configMap string, items []v1.KeyToPath) FileSource {
		return FileSource{Place: "ConfigMap " + r.Meta.Namespace + "/" + configMap, Key: keyAt(items, name)}
	}
	switch {
	case v.Secret != nil:
		return inSecret(v.Secret.SecretName, v.Secret.Items)
	case v.ConfigMap != nil:
		return inConfigMap(v.ConfigMap.Name, v.ConfigMap.Items)
	case v.Projected != nil:
		for _, source := range slices.Backward(v.Projected.Sources) {
			switch {
			case source.Secret != nil && pick(r.pod.secret(ctx, source.Secret.Name), source.Secret.Items, name) != nil:
				return inSecret(source.Secret.Name, source.Secret.Items)
			case source.ConfigMap != nil && pick(r.pod.configMap(ctx, source.ConfigMap.Name), source.ConfigMap.Items, name) != nil:
				return inConfigMap(source.ConfigMap.Name, source.ConfigMap.Items)
			}
		}
	case v.HostPath != nil:
		return FileSource{Place: path.Join(v.HostPath.Path, name) + " on the nodes"}
	}
	return FileSource{Place: "volume " + v.Name, Key: name}
}

// Config reads the cloud.conf that the program has, with the files that it names and the
// container's environment, as Underlay would in its place. The error is an OutsideAPIError where the
// API server does not have it. If only the clouds.yaml is out of reach, the Config is returned too, without credentials.
func (r *Running) Config(ctx context.Context) (*config.Config, config.Report, error) {
	var text bytes.Buffer
	files := r.ConfigFiles()
	for _, file := range files {
		content, err := r.pod.read(ctx, file)
		if err != nil {
			return nil, config.Report{}, fmt.Errorf("read %s: %w", file, err)
		}
		text.Write(config.Decode(content))
		text.WriteString("\n")
	}
	name := "cloud.conf"
	if len(files) == 1 {
		name = path.Base(files[0])
	}
	var far []*OutsideAPIError
	outsideAPI := map[string]bool{}
	env := config.Env{LookupEnv: r.pod.lookup, CloudsDirs: []string{".", "/etc/openstack"}, ReadFile: func(file string) ([]byte, error) {
		content, err := r.pod.read(ctx, file)
		if here := (*OutsideAPIError)(nil); errors.As(err, &here) {
			far, outsideAPI[file] = append(far, here), true
		}
		if err != nil && file == systemCABundle {
			outsideAPI[file] = true
			return nil, &OutsideAPIError{volume: "the image"}
		}
		return content, err
	}}
	cfg, report := config.Read(&text, name, env)
	r.Settings.Override(cfg, &report)
	for i := range report.Problems {
		p := &report.Problems[i]
		if p.Kind == config.ProtectionIgnored && r.Program == Driver { // it has no load balancers to protect
			p.Severity, p.Kind, p.Message, p.Advice = config.Warning, config.UnknownKey, "the line has no effect", ""
		}
		distant := outsideAPI[p.UnreadableFile]
		if distant && slices.Contains([]string{"ca-file", "cert-file", "key-file"}, p.Key) {
			p.Severity, p.Advice = config.Note, "it stays mounted as it is"
		} else if distant && p.Severity == config.Error && len(far) > 0 {
			return cfg, config.Report{}, fmt.Errorf("read %s: %w", p.Key, far[0])
		}
	}
	report.Problems = slices.DeleteFunc(report.Problems, func(p config.Problem) bool { return !r.uses(p) })
	return cfg, report, nil
}

// uses reports whether a problem affects settings that the program reads. A node service needs no credentials.
func (r *Running) uses(p config.Problem) bool {
	if p.Kind == config.ProtectionIgnored || p.Kind == config.UnknownSection {
		return true
	}
	if r.Program == ControllerManager {
		return p.Section != "BlockStorage" && (p.Section != "Global" || p.Subsection == "")
	}
	return slices.Contains([]string{"", "Metadata", "BlockStorage"}, p.Section) || p.Section == "Global" && r.Controls()
}

// Controls reports whether it is the controller manager, or serves the driver's controller service.
func (r *Running) Controls() bool { return r.Settings.Given["provide-controller-service"] != "false" }

// Transport returns a transport with the container's CA and client certificate. Both are kept only in memory.
func (r *Running) Transport(ctx context.Context, g *config.Global) (http.RoundTripper, error) {
	settings := &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: g.TLSInsecure}
	if ca, err := r.pod.read(ctx, g.CAFile); g.CAFile != "" && err == nil {
		settings.RootCAs = x509.NewCertPool()
		settings.RootCAs.AppendCertsFromPEM(ca)
	}
	if g.CertFile != "" && g.KeyFile != "" {
		certificate, err := r.pod.read(ctx, g.CertFile)
		if err != nil {
			return nil, fmt.Errorf("read cert-file: %w", err)
		}
		key, err := r.pod.read(ctx, g.KeyFile)
		if err != nil {
			return nil, fmt.Errorf("read key-file: %w", err)
		}
		pair, err := tls.X509KeyPair(certificate, key)
		if err != nil {
			return nil, errors.New("cert-file and key-file do not belong together")
		}
		settings.Certificates = []tls.Certificate{pair}
	}
	transport, ok := http.DefaultTransport.(*http.Transport)
	if !ok {
		return nil, errors.New("the default transport has an unexpected type")
	}
	own := transport.Clone()
	own.TLSClientConfig = settings
	return own, nil
}
