package locate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"

	"k8s.io/client-go/kubernetes"

	"underlay/cli/migration"
	"underlay/internal/text"
	"underlay/internal/version"
	"underlay/pkg/config"
	"underlay/pkg/openstack"
)

// Machine is where the tool runs.
type Machine struct {
	Env      config.Env
	Stdin    io.Reader
	Hostname string
	// Transport replaces the network between this machine and the cloud. May be nil.
	Transport http.RoundTripper
	// MaxInFlight is openstack.Options.MaxInFlight for the clients on this machine.
	MaxInFlight int
}

// ThisMachine returns the machine of this process.
func ThisMachine(stdin io.Reader) Machine {
	name, _ := os.Hostname() // without a name it is no node
	return Machine{Env: config.OSEnv(), Stdin: stdin, Hostname: name}
}

// Load reads a cloud.conf from a file, or for "-" from standard input.
func (m Machine) Load(path string) (*config.Config, config.Report) {
	if path != "-" {
		return config.Load(path)
	}
	env := m.Env
	env.Dir = "."
	return config.Read(m.Stdin, standardInput, env)
}

const standardInput = "standard input"

func (m Machine) variable(name string) string {
	if m.Env.LookupEnv == nil {
		return ""
	}
	value, _ := m.Env.LookupEnv(name)
	return value
}

// Conf is a cloud.conf that has been read.
type Conf struct {
	Config *config.Config
	// Local: the files that it names are on this machine, not in a Pod.
	Local bool
}

// Cloud is a cloud.conf and a client with its credentials.
type Cloud struct {
	Config *config.Config
	Client *openstack.Client
	// From is where cloud.conf was read: "Secret kube-system/cloud-config"; "" if there is none.
	From string
	// Credentials is where they are from if not from cloud.conf: "OS_CLOUD=prod".
	Credentials string
	// Assumed is why the controller manager's cloud.conf could not be read, or "". Settings such as [Route] and
	// [LoadBalancer] may then differ from those that it runs with.
	Assumed string
	// UnreadCA is a ca-file of the Pod that could not be read. The CAs of this machine are used in its place.
	UnreadCA string
}

// unreadError means that a workload's cloud.conf, or the credentials that it names, cannot be read from here.
type unreadError struct {
	cause error
	// conf and from are set if only the credentials are missing.
	conf *config.Config
	from string
}

func (e *unreadError) Error() string { return e.cause.Error() }

// opener makes clients.
type opener struct {
	flags   Flags
	machine Machine
	// cluster tells the region if the configuration does not. It may be nil.
	cluster kubernetes.Interface
}

// Given returns the cloud of flags.CloudConfig and flags.OSCloud, and looks for no other. cluster may be nil.
func Given(flags Flags, machine Machine, cluster kubernetes.Interface) (*Cloud, error) {
	return opener{flags: flags, machine: machine, cluster: cluster}.given()
}

// ErrNoLogin means that the environment names no cloud.
var ErrNoLogin = errors.New("neither OS_CLOUD nor OS_AUTH_URL is set")

// OfLogin returns the cloud of OS_CLOUD or an openrc, without a cloud.conf.
func OfLogin(machine Machine) (*Cloud, error) {
	o := opener{machine: machine}
	if !o.hasEnvironment() {
		return nil, ErrNoLogin
	}
	return o.ofEnvironment(&unreadError{cause: errNoConf})
}

var errNoConf = errors.New("no cloud.conf was given")

func (o opener) given() (*Cloud, error) {
	path := o.flags.CloudConfig
	switch {
	case path == "" && o.flags.OSCloud == "":
		return nil, errors.New("specify the cloud.conf that the cluster used: --cloud-config FILE")
	case path == "":
		return o.ofEnvironment(&unreadError{cause: errNoConf})
	}
	cfg, report := o.machine.Load(path)
	isCloudsFile := slices.ContainsFunc(report.Problems, func(p config.Problem) bool { return p.Kind == config.CloudsFileAsConfig })
	switch err := o.problems(report); {
	case isCloudsFile:
		return nil, fmt.Errorf("--cloud-config %s: this is a clouds.yaml, not a cloud.conf\nuse it with: OS_CLIENT_CONFIG_FILE=%[1]s underlay ... --os-cloud NAME", text.Quote(path))
	case err != nil:
		return nil, fmt.Errorf("read the cloud configuration: %w\ncheck it with: underlay config check %s", err, text.Quote(path))
	case path == "-":
		path = standardInput
	}
	return o.openLocal(cfg, path)
}

// problems returns the errors of a cloud.conf, without those in credentials that --os-cloud replaces.
func (o opener) problems(report config.Report) error {
	if o.flags.OSCloud != "" {
		report.Problems = slices.DeleteFunc(report.Problems, func(p config.Problem) bool { return p.Section == "Global" })
	}
	return report.Err()
}

// ofPod returns the cloud of a workload. The error is an unreadError if another source may stand in.
func (o opener) ofPod(ctx context.Context, r *migration.Running) (*Cloud, error) {
	var places []string
	for _, file := range r.ConfigFiles() {
		places = append(places, r.Source(ctx, file).Place)
	}
	if len(places) == 0 {
		return nil, &unreadError{cause: fmt.Errorf("%s has no --cloud-config that can be read", r)}
	}
	from := strings.Join(slices.Compact(places), " and ")
	cfg, report, err := r.Config(ctx)
	if err != nil {
		return nil, &unreadError{cause: unreadCause(from, cfg != nil, err), conf: cfg, from: from}
	}
	if err := o.problems(report); err != nil {
		return nil, fmt.Errorf("read the cloud.conf of %s, from %s: %w\ncorrect it there, or pass another with --cloud-config FILE", r, from, err)
	}
	if cfg.Global.AuthURL == "" && o.flags.OSCloud == "" {
		return nil, &unreadError{cause: fmt.Errorf("the cloud.conf in %s has only named clouds", from), conf: cfg, from: from}
	}
	return o.open(ctx, cfg, from, r)
}

func unreadCause(from string, onlyCredentials bool, err error) error {
	what := "cloud.conf"
	if onlyCredentials {
		what = "clouds.yaml"
	}
	outside := (*migration.OutsideAPIError)(nil)
	switch {
	case errors.As(err, &outside) && outside.HostPath != "":
		return fmt.Errorf("%s is on the nodes, at %s", what, outside.HostPath)
	case errors.As(err, &outside):
		return fmt.Errorf("%s: %w", what, outside)
	case errors.Is(err, os.ErrNotExist):
		return fmt.Errorf("there is no %s in %s", what, from)
	}
	return brief(cmp.Or(errors.Unwrap(err), err))
}

func (o opener) hasEnvironment() bool {
	return o.flags.OSCloud != "" || o.machine.variable("OS_CLOUD") != "" || o.machine.variable("OS_AUTH_URL") != ""
}

// ofEnvironment returns the cloud of the environment, with as much of a workload's cloud.conf as could be read.
func (o opener) ofEnvironment(missing *unreadError) (*Cloud, error) {
	cfg, credentials, err := o.environment()
	if err != nil {
		return nil, err
	}
	cloud := &Cloud{Config: cfg, Credentials: credentials, Assumed: missing.Error()}
	if missing.conf != nil {
		cloud = &Cloud{Config: withCredentials(missing.conf, cfg), From: missing.from, Credentials: credentials}
	}
	return cloud, o.connect(cloud, cloud.Config.Global, podAccess{})
}

// Credentials returns a cloud.conf that has only the credentials of a cloud in clouds.yaml, or without a name those of
// OS_CLOUD or an openrc, and says which it is.
func (m Machine) Credentials(osCloud string) (cfg *config.Config, report config.Report, from string) {
	env, from := m.Env, "the OS_* variables"
	switch name := m.variable("OS_CLOUD"); {
	case osCloud != "":
		from = "--os-cloud " + osCloud
		env.LookupEnv = func(name string) (string, bool) {
			if name == "OS_CLOUD" {
				return osCloud, true
			}
			return m.variable(name), true
		}
	case name != "":
		from = "OS_CLOUD=" + name
	}
	cfg, report = config.Read(strings.NewReader(""), from, env)
	return cfg, report, from
}

// environment is Credentials with the problems as one error.
func (o opener) environment() (*config.Config, string, error) {
	cfg, report, from := o.machine.Credentials(o.flags.OSCloud)
	var problems []error
	for _, p := range report.Problems {
		if p.Severity != config.Error {
			continue
		}
		if p.File == from { // its advice is about lines of a cloud.conf
			if p.Kind != config.UnknownCloud {
				p.Advice = ""
			}
			problems = append(problems, errors.New(strings.TrimSuffix(p.Message+"; "+p.Advice, "; ")))
			continue
		}
		problems = append(problems, p)
	}
	if len(problems) > 0 {
		return nil, "", fmt.Errorf("read the credentials of %s: %w", from, errors.Join(problems...))
	}
	return cfg, from, nil
}

// withCredentials returns a cloud.conf with the [Global] section of another. The region stays: the cluster is there.
func withCredentials(cfg, other *config.Config) *config.Config {
	mixed := *cfg
	mixed.Global = other.Global
	mixed.Global.Region = cmp.Or(cfg.Global.Region, other.Global.Region)
	return &mixed
}

// open returns the cloud of a cloud.conf whose files are in pod, or on this machine if that is nil.
func (o opener) open(ctx context.Context, cfg *config.Config, from string, pod *migration.Running) (*Cloud, error) {
	if pod == nil || o.flags.OSCloud != "" {
		return o.openLocal(cfg, from)
	}
	cloud, global := &Cloud{Config: cfg, From: from}, cfg.Global
	global.WatchFiles = nil
	access := podAccess{readToken: pod.ReadToken}
	if file := global.OIDC.AccessTokenFile; global.AuthType == config.OIDCAccessToken && file != "" {
		if _, err := pod.ReadToken(ctx, file); err != nil {
			return nil, &unreadError{cause: fmt.Errorf("read access-token-file: %w", brief(err)), conf: cfg, from: from}
		}
	}
	if _, err := pod.ReadFile(ctx, global.CAFile); global.CAFile != "" && err != nil {
		cloud.UnreadCA = global.CAFile
		if global.CAFile = o.machine.variable("OS_CACERT"); global.CertFile == "" {
			return cloud, o.connect(cloud, global, access)
		}
	}
	var err error
	if access.transport, err = pod.Transport(ctx, &cfg.Global); err != nil {
		return nil, &unreadError{cause: err, conf: cfg, from: from}
	}
	global.CAFile, global.CertFile, global.KeyFile = "", "", ""
	return cloud, o.connect(cloud, global, access)
}

func (o opener) openLocal(cfg *config.Config, from string) (*Cloud, error) {
	cloud := &Cloud{Config: cfg, From: from}
	if o.flags.OSCloud != "" {
		other, credentials, err := o.environment()
		if err != nil {
			return nil, err
		}
		cloud.Config, cloud.Credentials = withCredentials(cfg, other), credentials
	}
	return cloud, o.connect(cloud, cloud.Config.Global, podAccess{})
}

// ClientOptions are those of every client of the tool. The nodes of cluster, which may be nil, tell the region if
// cloud.conf does not.
func ClientOptions(cfg *config.Config, cluster kubernetes.Interface) openstack.Options {
	options := openstack.Options{RequestTimeout: cfg.Metadata.RequestTimeout, UserAgent: "underlay/" + version.Get()}
	if cluster != nil {
		options.Nodes = openstack.NodesOf(cluster)
	}
	return options
}

// podAccess stands in for the files of a Pod. What is nil is read on this machine.
type podAccess struct {
	transport http.RoundTripper
	readToken func(ctx context.Context, path string) ([]byte, error)
}

// connect gives the cloud its client.
func (o opener) connect(cloud *Cloud, global config.Global, access podAccess) (err error) {
	options := ClientOptions(cloud.Config, o.cluster)
	options.Transport, options.ReadToken = access.transport, access.readToken
	options.MaxInFlight = o.machine.MaxInFlight
	if o.machine.Transport != nil {
		options.Transport = o.machine.Transport
	}
	if cloud.Client, err = openstack.New(global, options); err != nil {
		return fmt.Errorf("create the OpenStack client: %w", err)
	}
	return nil
}
