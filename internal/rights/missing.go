package rights

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	authorizationv1 "k8s.io/api/authorization/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	authorizationclient "k8s.io/client-go/kubernetes/typed/authorization/v1"

	"underlay/internal/text"
)

// Lacking returns those of the needed rights that the subject does not have, according to the API server, whatever its
// authorizers are. The rule of each result has only the resources and verbs that were denied. The caller needs the right
// to create SubjectAccessReviews.
func Lacking(ctx context.Context, reviews authorizationclient.SubjectAccessReviewInterface, needed []Right, subject rbacv1.Subject) ([]Right, error) {
	var missing []Right
	for _, right := range needed {
		var err error
		if right.Rule.Resources, right.Rule.Verbs, err = denied(ctx, reviews, right, subject); err != nil {
			return nil, fmt.Errorf("check the permissions of %s: %w", subject.Name, err)
		}
		if len(right.Rule.Verbs) > 0 {
			missing = append(missing, right)
		}
	}
	return missing, nil
}

// denied returns the resources and the verbs of the right that the subject may not use in some combination.
func denied(ctx context.Context, reviews authorizationclient.SubjectAccessReviewInterface, right Right, subject rbacv1.Subject) (resources, verbs []string, err error) {
	user, groups := subject.Name, []string{"system:authenticated"}
	if subject.Kind == rbacv1.ServiceAccountKind {
		user = accountPrefix + subject.Namespace + ":" + subject.Name
		groups = append(groups, "system:serviceaccounts", "system:serviceaccounts:"+subject.Namespace)
	}
	for _, full := range right.Rule.Resources {
		resource, sub, _ := strings.Cut(full, "/")
		for _, verb := range right.Rule.Verbs {
			asked := &authorizationv1.ResourceAttributes{
				Namespace: right.in(subject), Group: right.Rule.APIGroups[0], Resource: resource, Subresource: sub, Verb: verb,
			}
			if len(right.Rule.ResourceNames) > 0 {
				asked.Name = right.Rule.ResourceNames[0]
			}
			answer, err := reviews.Create(ctx, &authorizationv1.SubjectAccessReview{
				Spec: authorizationv1.SubjectAccessReviewSpec{User: user, Groups: groups, ResourceAttributes: asked},
			}, metav1.CreateOptions{})
			if err != nil {
				return nil, nil, err
			}
			if !answer.Status.Allowed {
				resources = append(resources, full)
				if !slices.Contains(verbs, verb) {
					verbs = append(verbs, verb)
				}
			}
		}
	}
	return slices.Compact(resources), verbs, nil
}

// Command returns the commands by which an administrator grants the subject these rights and no
// others. They do not conflict with existing roles.
func Command(subject rbacv1.Subject, rights ...Right) string {
	return strings.Join(grantCommands(subject, rights...), "; ")
}

func grantCommands(subject rbacv1.Subject, rights ...Right) []string {
	var commands []string
	for _, right := range rights {
		kind, where := "clusterrole", ""
		if namespace := right.in(subject); namespace != "" {
			kind, where = "role", " -n "+text.Quote(namespace)
		}
		resources := strings.Join(right.Rule.Resources, ",")
		if group := right.Rule.APIGroups[0]; group != "" {
			resources = strings.ReplaceAll(resources, ",", "."+group+",") + "." + group
		}
		role := prefix + right.Name
		create := "kubectl create " + kind + " " + text.Quote(role) + where + " --verb=" + strings.Join(right.Rule.Verbs, ",") + " --resource=" + resources
		for _, name := range right.Rule.ResourceNames {
			create += " --resource-name=" + text.Quote(name)
		}
		to := "--user=" + text.Quote(subject.Name)
		if subject.Kind == rbacv1.ServiceAccountKind {
			to = "--serviceaccount=" + text.Quote(subject.Namespace+":"+subject.Name)
		}
		commands = append(commands, create, "kubectl create "+kind+"binding "+text.Quote(bindingName(role, subject))+where+" --"+kind+"="+text.Quote(role)+" "+to)
	}
	return commands
}

// commandPrefix separates an error from the commands that Explain adds.
const commandPrefix = ". Allow it with: "

// refused matches the user in a Forbidden error of the API server
// (apiserver/pkg/endpoints/handlers/responsewriters/errors.go, Forbidden).
var refused = regexp.MustCompile(`User ("(?:[^"\\]|\\.)*") cannot `)

// Explain adds the commands that grant the rights to a Forbidden error of the API server. It
// returns any other error unchanged.
func Explain(err error, rights ...Right) error {
	subject, refused := Refused(err)
	if !refused {
		return err
	}
	return fmt.Errorf("%w%s%s", err, commandPrefix, Command(subject, rights...))
}

// CutCommands returns a message without the commands that Explain added for the right, and those commands. It returns
// any other message unchanged. The commands are built again and not copied, because the message might not be Underlay's.
func CutCommands(message string, right Right) (rest string, commands []text.Command) {
	subject, refused := Refused(refusal(message))
	before, after, found := strings.Cut(message, commandPrefix+Command(subject, right))
	if !refused || !found {
		return message, nil
	}
	for _, command := range grantCommands(subject, right) {
		commands = append(commands, text.Command(command))
	}
	return before + after, commands
}

// Refused returns the account in a Forbidden error of the API server: the one that made the
// request, whatever kubeconfig, token or impersonation it results from.
func Refused(err error) (rbacv1.Subject, bool) {
	if err == nil {
		return rbacv1.Subject{}, false
	}
	match := refused.FindStringSubmatch(err.Error())
	if match == nil {
		return rbacv1.Subject{}, false
	}
	name, unquoted := strconv.Unquote(match[1])
	return User(cmp.Or(name, match[1])), unquoted == nil
}
