package nodeconfig

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"k8s.io/utils/ptr"

	"underlay/cli/locate"
	"underlay/cli/report"
	"underlay/internal/smallfile"
	"underlay/pkg/config"
)

// Options are the flags of `underlay node-config`, whose help describes them.
type Options struct {
	ClusterCIDRs, ServiceCIDRs []string
	// Subnets are names, IDs or CIDRs. If all are CIDRs and Cloud names none, no cloud is asked.
	Subnets []string
	Cloud   locate.Flags
	Timeout time.Duration
	MTU     int

	// OnLink is nil for the setting of cloud.conf. MaskFlag is a flag of Masks that was given, which needs on-link routes.
	OnLink   *bool
	Masks    OnLink
	MaskFlag string

	// Image is that of the static pod. Credentials is the path of its cloud.conf.
	Image, ClusterName, Credentials string

	// Dir is a folder for the files. Without it the output is cloud-init or Ignition.
	Dir      string
	Ignition bool

	// Stdin may have the cloud.conf. Stderr gets warnings and what was read from the cloud.
	Stdin  io.Reader
	Stderr io.Writer
}

// Run prints the user data of a node, or writes its files into a folder.
func Run(ctx context.Context, o Options, out io.Writer) error {
	settings, err := o.settings(ctx)
	if err != nil {
		return err
	}
	node, err := Build(settings)
	if err != nil {
		return err
	}
	for _, warning := range settings.Warnings() {
		report.Line(o.Stderr, "Warning: %s", warning)
	}
	if settings.OnLink != nil {
		report.Line(o.Stderr, "On-link routes need address-pairs-only=true and on-link=true in [Route] of cloud.conf.")
		report.Line(o.Stderr, "They do not work with kube-proxy's strictARP, and load balancers need NodePorts.")
	}
	if o.Dir != "" {
		return o.writeFolder(node)
	}
	return o.printUserData(out, node)
}

func (o Options) settings(ctx context.Context) (Settings, error) {
	pods, podsErr := ParseRanges("--cluster-cidr", o.ClusterCIDRs)
	services, servicesErr := ParseRanges("--service-cidr", o.ServiceCIDRs)
	cloudConf, credentialsErr := o.readCredentials()
	if err := errors.Join(podsErr, servicesErr, credentialsErr); err != nil {
		return Settings{}, err
	}
	network, configuredOnLink, err := o.network(ctx)
	if err != nil {
		return Settings{}, err
	}
	settings := Settings{Pods: pods, Services: services, Network: network, MTU: o.MTU, Image: o.Image, ClusterName: o.ClusterName, CloudConf: cloudConf}
	if ptr.Deref(o.OnLink, configuredOnLink) {
		settings.OnLink = &o.Masks
	} else if o.MaskFlag != "" {
		return Settings{}, fmt.Errorf("--%s needs --on-link", o.MaskFlag)
	}
	return settings, nil
}

// maxUserData is how many bytes of user data Nova takes, counted in base64.
const maxUserData = 65535

// readCredentials returns the text of the file of --with-credentials, or "". The file must be valid without this shell's
// variables, which the node lacks.
func (o Options) readCredentials() (string, error) {
	if o.Credentials == "" {
		return "", nil
	}
	content, err := smallfile.Read(o.Credentials)
	if err != nil {
		return "", fmt.Errorf("--with-credentials: %w", err)
	}
	env := config.OSEnv()
	env.LookupEnv = nil
	env.Dir = filepath.Dir(o.Credentials)
	env.InspectOnly = true
	cfg, checked := config.Read(bytes.NewReader(content), o.Credentials, env)
	if err := checked.Err(); err != nil {
		return "", fmt.Errorf("--with-credentials: the file would not work on a node: %w", err)
	}
	for _, file := range cfg.Global.WatchFiles {
		report.Line(o.Stderr, "Warning: %s needs %s, which is not in the output", o.Credentials, file)
	}
	return string(config.Decode(content)), nil
}

func (o Options) writeFolder(node Node) error {
	if err := node.WriteFolder(o.Dir); err != nil {
		return fmt.Errorf("write into %s: %w", o.Dir, err)
	}
	report.Line(o.Stderr, "Wrote %s. On a node, the files take effect at the next boot.", filepath.Join(o.Dir, "etc"))
	for _, path := range []string{StaticPodPath, CloudConfPath, OnLinkPath} {
		written := slices.ContainsFunc(node.Files, func(file Entry) bool { return file.Path == path })
		_, err := os.Lstat(filepath.Join(o.Dir, path))
		if err == nil && !written {
			report.Line(o.Stderr, "Warning: the folder still has an earlier %s", filepath.Join(o.Dir, path))
		}
	}
	return nil
}

func (o Options) printUserData(out io.Writer, node Node) error {
	userData, err := o.userData(node)
	if err != nil {
		return err
	}
	if base64.StdEncoding.EncodedLen(len(userData)) > maxUserData {
		report.Line(o.Stderr, "Warning: in base64 the output is more than the %d bytes that Nova takes as user data", maxUserData)
	}
	if _, err := out.Write(userData); err != nil {
		return fmt.Errorf("write the user data: %w", err)
	}
	return nil
}

func (o Options) userData(node Node) ([]byte, error) {
	if o.Ignition {
		return node.Ignition()
	}
	return node.CloudInit("underlay node-config")
}
