package openstack

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"underlay/internal/cloud"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack/session"
)

// versionMaxAge is how long a version is cached: it changes only when the cloud is upgraded.
const versionMaxAge = time.Hour

var opOctaviaVersionList = session.Operation{Name: "loadbalancer_version_list", Method: http.MethodGet}

// APIVersion implements cloudapi.Cloud.
func (c *Client) APIVersion(ctx context.Context) (tree.Version, error) {
	return c.octaviaVersion.Get(ctx, versionMaxAge)
}

// readOctaviaVersion returns the newest API version in the service's root document, which lists every version since 2.0
// (octavia/api/root_controller.py).
func (c *Client) readOctaviaVersion(ctx context.Context) (tree.Version, error) {
	ctx, call := c.session.Begin(ctx, opOctaviaVersionList)
	client, err := c.session.ServiceClient(ctx, octaviaService)
	if err != nil {
		return tree.Version{}, call.Classify(err)
	}
	root, err := session.WithoutVersion(client.Endpoint)
	if err != nil {
		return tree.Version{}, call.Classify(err)
	}
	var resp struct {
		Versions []struct {
			ID string `json:"id"`
		} `json:"versions"`
	}
	if err := session.Get(ctx, client, root.String(), &resp); err != nil {
		return tree.Version{}, call.Classify(err)
	}
	var newest tree.Version
	for _, version := range resp.Versions {
		if v, ok := parseVersion(version.ID); ok && v.Major == 2 && v.Minor >= newest.Minor {
			newest = v
		}
	}
	if newest.Major == 0 {
		return tree.Version{}, &cloud.Error{
			Class: cloud.ErrUnsupported, Request: fmt.Sprintf("GET %s", root.Path),
			Message: "the load-balancer endpoint lists no API version 2: is it Octavia?",
		}
	}
	return newest, nil
}

// parseVersion parses a version such as "v2.26".
func parseVersion(text string) (tree.Version, bool) {
	majorText, minorText, _ := strings.Cut(strings.TrimPrefix(text, "v"), ".")
	major, err := strconv.Atoi(majorText)
	if err != nil {
		return tree.Version{}, false
	}
	minor, err := strconv.Atoi(minorText)
	return tree.Version{Major: major, Minor: minor}, err == nil
}
