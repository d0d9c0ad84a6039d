//go:build linux

package servers_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"underlay/internal/testing/skip"
)

// OpenTofu evaluates the example's expression, with a variable in place of the data source, so no provider is needed.
func TestCredential_DefaultRolesExcludeAdmin(t *testing.T) {
	skip.Lab(t)
	example, err := os.ReadFile(filepath.Join(top, "examples/terraform/underlay.tf"))
	must(t, err)
	expression := regexp.MustCompile(`(?s)\n  roles = local\.roles\n.*\n  roles = ([^\n]+)`).FindSubmatch(example)
	if expression == nil {
		t.Fatal("the credential does not get local.roles")
	}
	tofu, dir := findTofu(t), t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "main.tf"), []byte(`
variable "login" { type = list(string) }
variable "roles" { type = list(string) }
locals { login = [for name in var.login : { role_name = name }] }`), 0o644))
	for variables, want := range map[string]string{
		`roles=null login=["Admin","member","load-balancer_member"]`: `"member load-balancer_member"`,
		`roles=null login=["admin"]`:                                 `"member"`,
		`roles=[] login=["admin","reader"]`:                          `"reader"`,
		`roles=["admin"] login=["admin","reader"]`:                   `"admin"`,
	} {
		roles, login, _ := strings.Cut(variables, " ")
		console := exec.CommandContext(t.Context(), tofu, "console", "-var="+roles, "-var="+login)
		console.Dir = dir
		console.Stdin = strings.NewReader(`join(" ", ` + strings.ReplaceAll(string(expression[1]), "data.openstack_identity_auth_scope_v3.you.roles", "local.login") + ")")
		if out, err := console.Output(); err != nil || strings.TrimSpace(string(out)) != want {
			t.Errorf("%s: got %s and %v, want %s", variables, out, err, want)
		}
	}
}
