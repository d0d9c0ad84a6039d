package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strings"
)

// optional are the services that a cloud may lack, by their type in the catalog.
var optional = []struct{ kind, name string }{{"load-balancer", "octavia"}, {"key-manager", "barbican"}, {"block-storage", "cinder"}}

// withoutServices says which tests the cloud that the environment names has no service for.
func withoutServices(ctx context.Context) string {
	there, err := catalog(ctx)
	if err != nil {
		return fmt.Sprintf("perhaps tests of some services: the catalog of the cloud cannot be read: %v", err)
	}
	var names []string
	for _, service := range optional {
		if !there[service.kind] {
			names = append(names, service.name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	list := strings.Join(names, ",")
	return fmt.Sprintf("the cases and scenarios of %s, which the cloud does not have (make openstack-up OPENSTACK_FLAGS='-with %s' starts one that does).", list, list)
}

// catalog logs in as the tests do, and gives the types of the services.
func catalog(ctx context.Context) (map[string]bool, error) {
	ctx, cancel := context.WithTimeout(ctx, cloudPatience)
	defer cancel()
	type object = map[string]any
	domain := object{"id": "default"}
	body, err := json.Marshal(object{"auth": object{
		"identity": object{"methods": []string{"password"}, "password": object{
			"user": object{"name": os.Getenv("OS_USERNAME"), "domain": domain, "password": os.Getenv("OS_PASSWORD")},
		}},
		"scope": object{"project": object{"name": os.Getenv("OS_PROJECT_NAME"), "domain": domain}},
	}})
	if err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimSuffix(os.Getenv(realCloud), "/")+"/auth/tokens", bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = answer.Body.Close() }()
	var said struct {
		Token struct{ Catalog []struct{ Type string } }
	}
	if answer.StatusCode != http.StatusCreated {
		return nil, fmt.Errorf("log in as %s: %s", os.Getenv("OS_USERNAME"), answer.Status)
	}
	if err := json.NewDecoder(answer.Body).Decode(&said); err != nil {
		return nil, fmt.Errorf("read the catalog: %w", err)
	}
	there := map[string]bool{}
	for _, service := range said.Token.Catalog {
		there[service.Type] = true
	}
	return there, nil
}
