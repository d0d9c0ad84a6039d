package session

import (
	"fmt"
	"net/url"
	"regexp"
	"strings"
)

var versionSegment = regexp.MustCompile(`^v[0-9]+(\.[0-9]+)?$`)

// splitVersion splits a URL path before the segment that is the API version. For example, "/network/v2.0/ports" gives
// "/network/" and "v2.0/ports". If there is no version, before is the whole path.
//
// A gateway may add its own version in front. So the path is split at the first version that has a minor number, as in
// "/v1/compute/v2.1", and otherwise at the last version, as in "/v1/volume/v3".
func splitVersion(path string) (before, from string) {
	at, found := 0, len(path)
	for segment := range strings.SplitAfterSeq(path, "/") {
		if version := strings.TrimSuffix(segment, "/"); versionSegment.MatchString(version) {
			found = at
			if strings.Contains(version, ".") {
				break
			}
		}
		at += len(segment)
	}
	return path[:found], path[found:]
}

var projectSegment = regexp.MustCompile(`^([A-Za-z]+_)?[0-9a-fA-F-]{3,36}/?$`)

// splitServiceVersion is like splitVersion, but for the endpoint of a service whose version is known. It attributes a
// version segment to a gateway if the major number differs from the service's, and more than a project ID follows in
// the path.
func splitServiceVersion(path, version string) (before, from string) {
	before, from = splitVersion(path)
	found, rest, _ := strings.Cut(from, "/")
	major := func(v string) string { v, _, _ = strings.Cut(v, "."); return v }
	if rest != "" && major(found) != major(version) && !projectSegment.MatchString(rest) {
		return path, ""
	}
	return before, from
}

// WithoutVersion returns the root URL of a service, with a trailing slash.
func WithoutVersion(endpoint string) (*url.URL, error) { return rootOf(endpoint, "") }

// rootOf returns the root URL of a service, without the API version. version is the service's version, or "" if it is
// unknown.
func rootOf(endpoint, version string) (*url.URL, error) {
	u, err := url.Parse(endpoint)
	if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") {
		return nil, fmt.Errorf("%q is not an http or https URL", redactUserinfo(endpoint))
	}
	before, _ := splitVersion(u.Path)
	if version != "" {
		before, _ = splitServiceVersion(u.Path, version)
	}
	return &url.URL{Scheme: u.Scheme, Host: u.Host, Path: strings.TrimSuffix(before, "/") + "/"}, nil
}

func redactUserinfo(endpoint string) string {
	if _, after, found := strings.Cut(endpoint, "@"); found {
		return "…@" + after
	}
	return endpoint
}

// requestName names a call for errors: method and path from the API version on, without the query.
func requestName(method string, u *url.URL) string {
	_, from := splitVersion(u.Path)
	if from == "" {
		return method + " " + u.Path
	}
	return method + " /" + from
}
