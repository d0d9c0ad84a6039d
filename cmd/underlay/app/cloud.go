package app

import (
	"errors"
	"fmt"
	"net/netip"
	"os"

	"k8s.io/client-go/kubernetes"

	"underlay/pkg/config"
	"underlay/pkg/locate"
	"underlay/pkg/openstack"
)

// openCloud reads a cloud.conf and returns a client. It looks nowhere else and makes no API call. Warnings are left to
// `underlay config check`. cluster may be nil.
func openCloud(path string, cluster kubernetes.Interface) (*config.Config, *openstack.Client, error) {
	if path == "" {
		return nil, nil, errors.New("specify the cloud.conf that the cluster used: --cloud-config FILE")
	}
	cloud, err := locate.Given(locate.Flags{CloudConfig: path}, locate.ThisMachine(os.Stdin), cluster)
	if err != nil {
		return nil, nil, err
	}
	return cloud.Config, cloud.Client, nil
}

// parseCIDRs reads --cluster-cidr, repeated or with commas.
func parseCIDRs(texts []string) ([]netip.Prefix, error) {
	var all []netip.Prefix
	var problems []error
	for _, text := range texts {
		prefix, err := netip.ParsePrefix(text)
		if err != nil {
			problems = append(problems, fmt.Errorf("--cluster-cidr: %q is not a CIDR such as 10.244.0.0/16", text))
			continue
		}
		if prefix.Bits() == 0 {
			problems = append(problems, fmt.Errorf("--cluster-cidr: %s matches every address", text))
			continue
		}
		all = append(all, prefix.Masked())
	}
	return all, errors.Join(problems...)
}

// checkFormat returns an error for an unknown value of --output.
func checkFormat(output string) error {
	if output != "text" && output != "json" {
		return fmt.Errorf("unknown output format %q: use text or json", output)
	}
	return nil
}
