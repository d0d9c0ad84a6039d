package app

import (
	"cmp"
	"errors"
	"io"
	"strconv"
	"strings"

	"underlay/internal/cloud"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/leftovers"
)

// listClusters prints the clusters that have objects in the project. unread is why volumes are not
// included.
func (o *cleanupOptions) listClusters(out io.Writer, clusters []leftovers.Cluster, volumes []volumeCount, unread error) error {
	var verdict error
	if len(clusters)+len(volumes) > 0 {
		verdict = &ExitError{Code: exitRemaining}
	}
	if unread != nil && !errors.Is(unread, cloud.ErrDenied) {
		verdict = &ExitError{Code: exitFailed}
	}
	if o.output == "json" {
		if err := writeClusters(out, clusters, volumes, unread); err != nil {
			return err
		}
		return verdict
	}
	p := newPage(out)
	if len(clusters) == 0 {
		p.print(out, "No cluster has a load balancer, a floating IP or a security group in this project.")
	} else {
		showClusters(out, p, clusters)
	}
	for _, v := range volumes {
		p.print(out, "%s of the CSI driver's cluster %s: see them with --volume-cluster %s.", step.Count(v.Volumes, "volume"), text.Short(v.Cluster), text.Quote(v.Cluster))
	}
	if unread != nil {
		p.print(out, "Volumes: %s.", listFailure(unread))
	}
	p.print(out, "Routes and address pairs carry no owner: add --cluster-cidr to look for them.")
	return verdict
}

func showClusters(out io.Writer, p *page, clusters []leftovers.Cluster) {
	t := &table{head: []string{"CLUSTER ID", "NAME", "BALANCERS", "ADDRESSES", "GROUPS"}}
	unproved := false
	for _, c := range clusters {
		t.add(cell{text: cmp.Or(c.UID, "-"), untruncated: true}, plain(strings.Join(c.Names, ",")),
			plain(strconv.Itoa(c.Balancers)), plain(strconv.Itoa(c.FloatingIPs)), plain(strconv.Itoa(c.Groups)))
		unproved = unproved || c.UID == ""
	}
	t.write(out, p)
	line(out, "\nNothing was removed. See what one cluster left with --cluster-id ID.")
	if unproved {
		line(out, "Select a cluster that has no ID by its name: --cluster-name NAME --by-name.")
	}
}

func writeClusters(out io.Writer, clusters []leftovers.Cluster, volumes []volumeCount, unread error) error {
	type entry struct {
		ID             string   `json:"id"`
		Names          []string `json:"names"`
		LoadBalancers  int      `json:"loadBalancers"`
		FloatingIPs    int      `json:"floatingIPs"`
		SecurityGroups int      `json:"securityGroups"`
	}
	entries := []entry{}
	for _, c := range clusters {
		entries = append(entries, entry{c.UID, append([]string{}, c.Names...), c.Balancers, c.FloatingIPs, c.Groups})
	}
	leftOut := ""
	if unread != nil {
		leftOut = listFailure(unread)
	}
	return writeIndented(out, struct {
		Clusters []entry       `json:"clusters"`
		Volumes  []volumeCount `json:"volumes"`
		LeftOut  string        `json:"volumesLeftOut,omitempty"`
	}{entries, append([]volumeCount{}, volumes...), leftOut})
}
