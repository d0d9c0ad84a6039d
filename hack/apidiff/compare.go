package main

import (
	"go/types"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
)

// isStable reports whether the exported names of a package have to stay.
func (r release) isStable(path string) bool {
	if r.unstable != "" && strings.HasPrefix(path, r.unstable) {
		return false
	}
	return !slices.Contains(strings.Split(path, "/"), "internal")
}

// incompatible lists the changes that could break a program which imports the stable packages.
func (r release) incompatible(released, current *module) []string {
	var all []string
	for path, p := range released.packages {
		if r.isStable(path) {
			all = append(all, packageChanges(p, current)...)
			all = append(all, aliasChanges(p, current)...)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// versionUpdate matches a new value of the constants that name the versions of Kubernetes and etcd in the tests.
var versionUpdate = regexp.MustCompile(`^underlay/sandbox/kubernetes: (KubernetesVersion|EtcdVersion|BuildHint): value changed `)

func packageChanges(released *types.Package, current *module) []string {
	now, found := current.packages[released.Path()]
	if !found {
		return []string{released.Path() + ": package removed"}
	}
	var all []string
	for _, change := range apidiff.Changes(released, now).Changes {
		if message := released.Path() + ": " + change.Message; !change.Compatible && !versionUpdate.MatchString(message) {
			all = append(all, message)
		}
	}
	return all
}

// aliasChanges lists the changes of the module's types that a package exports by an alias.
// apidiff compares a type of another package only by its name.
func aliasChanges(released *types.Package, current *module) []string {
	var all []string
	for _, name := range released.Scope().Names() {
		target := aliasTarget(released.Scope().Lookup(name))
		if target == nil || current.packages[target.Pkg().Path()] == nil {
			continue
		}
		aboutTarget := regexp.MustCompile(`^\S+: (\(\*)?` + target.Name() + `\b`)
		for _, change := range packageChanges(target.Pkg(), current) {
			if aboutTarget.MatchString(change) {
				all = append(all, change)
			}
		}
	}
	return all
}

// aliasTarget returns the declared type for which an exported alias stands, and nil for any other object.
func aliasTarget(object types.Object) *types.TypeName {
	alias, isType := object.(*types.TypeName)
	if !isType || !alias.IsAlias() || !alias.Exported() {
		return nil
	}
	named, isNamed := types.Unalias(alias.Type()).(*types.Named)
	if !isNamed || named.Obj().Pkg() == nil {
		return nil
	}
	return named.Obj()
}
