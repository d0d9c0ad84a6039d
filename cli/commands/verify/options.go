// Package verify is `underlay verify`: it finds the cluster, the images and the cloud, runs cli/verify, and prints its
// progress and its report.
package verify

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"

	"underlay/cli/verify"
	"underlay/internal/text"
)

// The defaults of --pod-timeout, --timeout and --snapshot-timeout.
const (
	DefaultPodTimeout      = time.Minute
	DefaultTimeout         = 5 * time.Minute
	DefaultSnapshotTimeout = verify.DefaultSnapshotTimeout
)

// Flags are those of the command, as the user has given them.
type Flags struct {
	Egress              string
	Balancer            bool
	ServiceAnnotations  map[string]string
	Volume              bool
	StorageClass        string
	SnapshotClass       string
	SnapshotTimeout     time.Duration
	Selector            string
	Image               string
	PullSecrets         []string
	PodTimeout, Timeout time.Duration
	Namespace           string
	// Labels and Annotations are KEY=VALUE.
	Labels, Annotations []string
	Requests, Limits    map[string]string
	Overrides           string
}

// Check returns all that is wrong with the flags. It needs no cluster.
func (f *Flags) Check() error {
	_, err := f.options()
	return err
}

// options returns those of a run, without what only the cluster knows.
func (f *Flags) options() (verify.Options, error) {
	o := verify.Options{
		DNS: true, Egress: f.Egress, Selector: f.Selector, Namespace: f.Namespace, Overrides: []byte(f.Overrides),
		Balancer: f.Balancer || len(f.ServiceAnnotations) > 0, BalancerAnnotations: f.ServiceAnnotations,
		Volume: f.Volume || f.StorageClass != "", StorageClass: f.StorageClass,
		SnapshotClass: f.SnapshotClass, SnapshotTimeout: f.SnapshotTimeout,
		PodTimeout: f.PodTimeout, Timeout: f.Timeout,
	}
	var errSecrets, errLabels, errAnnotations, errRequests, errLimits error
	o.PullSecrets, errSecrets = parseSecrets(f.PullSecrets)
	o.Labels, errLabels = parseLabels(f.Labels)
	o.Annotations, errAnnotations = parsePairs("--annotation", f.Annotations)
	o.Requests, errRequests = parseResources("--requests", f.Requests)
	o.Limits, errLimits = parseResources("--limits", f.Limits)
	problems := []error{errSecrets, errLabels, errAnnotations, errRequests, errLimits, o.CheckOverrides()}

	if f.Namespace != "" && len(validation.IsDNS1123Label(f.Namespace)) > 0 {
		problems = append(problems, fmt.Errorf("--namespace: %q is not a valid namespace name", text.Short(f.Namespace)))
	}
	if f.Egress != "" && !isHostPort(f.Egress) {
		problems = append(problems, fmt.Errorf("--egress: %q is not a HOST:PORT such as example.org:443 or [2001:db8::1]:80", text.Short(f.Egress)))
	}
	if _, err := labels.Parse(f.Selector); err != nil {
		problems = append(problems, fmt.Errorf("--selector: %w", err))
	}
	if min(f.PodTimeout, f.Timeout) < time.Second || max(f.PodTimeout, f.Timeout) > time.Hour {
		problems = append(problems, errors.New("--pod-timeout and --timeout must be between 1s and 1h"))
	}
	if f.SnapshotClass != "" && len(validation.IsDNS1123Subdomain(f.SnapshotClass)) > 0 {
		problems = append(problems, fmt.Errorf("--snapshot-class: %q is not a valid VolumeSnapshotClass name", text.Short(f.SnapshotClass)))
	}
	if f.SnapshotClass != "" && f.SnapshotTimeout < time.Second {
		problems = append(problems, errors.New("--snapshot-timeout must be at least 1s"))
	}
	for _, name := range slices.Sorted(maps.Keys(o.Requests)) {
		if limit, has := o.Limits[name]; has && limit.Cmp(o.Requests[name]) < 0 {
			problems = append(problems, fmt.Errorf("--requests: %s is more than in --limits", name))
		}
	}
	return o, errors.Join(problems...)
}

func isHostPort(address string) bool {
	host, port, err := net.SplitHostPort(address)
	if number, errPort := strconv.ParseUint(port, 10, 16); err != nil || errPort != nil || number == 0 {
		return false
	}
	_, err = netip.ParseAddr(host)
	return err == nil || len(validation.IsDNS1123Subdomain(strings.ToLower(strings.TrimSuffix(host, ".")))) == 0
}

func parseSecrets(given []string) (all []types.NamespacedName, err error) {
	for _, secret := range given {
		namespace, name, _ := strings.Cut(secret, "/")
		if namespace == "" || name == "" {
			return nil, fmt.Errorf("--image-pull-secret: %q is not a NAMESPACE/NAME", text.Short(secret))
		}
		all = append(all, types.NamespacedName{Namespace: namespace, Name: name})
	}
	return all, nil
}

func parsePairs(flag string, given []string) (map[string]string, error) {
	all := map[string]string{}
	for _, pair := range given {
		key, value, cut := strings.Cut(pair, "=")
		if !cut || len(validation.IsQualifiedName(key)) > 0 {
			return nil, fmt.Errorf("%s: %q is not a KEY=VALUE such as team=network", flag, text.Short(pair))
		}
		all[key] = value
	}
	return all, nil
}

func parseLabels(given []string) (map[string]string, error) {
	all, err := parsePairs("--label", given)
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if slices.Contains(verify.ReservedLabels(), key) {
			return nil, fmt.Errorf("--label: verify sets %s itself", key)
		}
		if len(validation.IsValidLabelValue(all[key])) > 0 {
			return nil, fmt.Errorf("--label: %q is not a valid label value; repeat the flag for several labels", text.Short(all[key]))
		}
	}
	return all, err
}

func parseResources(flag string, given map[string]string) (v1.ResourceList, error) {
	known := []v1.ResourceName{v1.ResourceCPU, v1.ResourceMemory, v1.ResourceEphemeralStorage}
	all := v1.ResourceList{}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if !slices.Contains(known, v1.ResourceName(name)) {
			return nil, fmt.Errorf("%s: %q is not cpu, memory or ephemeral-storage", flag, text.Short(name))
		}
		amount, err := resource.ParseQuantity(given[name])
		if err != nil || amount.Sign() < 0 {
			return nil, fmt.Errorf("%s: %q is not a quantity such as 100m or 128Mi", flag, text.Short(given[name]))
		}
		all[v1.ResourceName(name)] = amount
	}
	return all, nil
}
