package controller

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// Parameter is a parameter of a class or an annotation of a claim that affects volumes.
type Parameter struct {
	// On is the kind of object that has the parameter, e.g. "StorageClass".
	On string
	// Name is the name as users write it. Only names with a slash are case-sensitive. A name that ends in KEY stands
	// for all names with its prefix.
	Name string
	// Default describes the behavior without the parameter, Meaning what it does.
	Default, Meaning string
	// Ours is true if the driver in kubernetes/cloud-provider-openstack v1.37.1 does not have it.
	Ours bool
	// synonyms are the names that other drivers use for the parameter. They have no effect, but the message about an
	// unknown parameter suggests Name for them.
	synonyms []string
	// neverSuggested is true for a name that is deprecated or that only the sidecars write. It is never
	// suggested.
	neverSuggested bool
}

// anyKey ends the name of a parameter that stands for all names with its prefix.
const anyKey = "KEY"

// match reports whether name refers to this parameter. If the parameter's name ends in KEY, key is the part of name
// after the prefix. Otherwise key is name itself.
func (p Parameter) match(name string) (key string, ok bool) {
	if prefix, several := strings.CutSuffix(p.Name, anyKey); several {
		return strings.CutPrefix(name, prefix)
	}
	return name, name == p.Name || !strings.Contains(p.Name, "/") && strings.EqualFold(name, p.Name)
}

// parameterRow declares a parameter and how it is stored in a T.
type parameterRow[T any] struct {
	Parameter
	// set validates and stores the value. It is nil if the driver has nothing to do for the parameter.
	set func(into *T, key, value string) error
}

// parameterTable has the parameters of one kind of object. Its method read is the only reader of
// the parameters of a request, so a parameter that is not declared here has no effect.
type parameterTable[T any] struct {
	on   string
	rows []parameterRow[T]
}

// declared returns the parameters of the table.
func (t parameterTable[T]) declared() []Parameter {
	all := make([]Parameter, len(t.rows))
	for i, row := range t.rows {
		all[i] = row.Parameter
		all[i].On = t.on
	}
	return all
}

// read parses values into a T, and returns the names that neither the table nor the sidecars know. If several names
// differ only in case, the one that is spelled as in the table takes precedence.
func (t parameterTable[T]) read(values map[string]string, into *T) (unknown unknownParameters, err error) {
	unknown.on, unknown.values = t.on, values
	declaredSpelling := func(name string) int {
		if slices.ContainsFunc(t.rows, func(row parameterRow[T]) bool { return row.Name == name }) {
			return 1
		}
		return 0
	}
	names := slices.SortedFunc(maps.Keys(values), func(a, b string) int {
		return cmp.Or(cmp.Compare(declaredSpelling(a), declaredSpelling(b)), cmp.Compare(a, b))
	})
	for _, name := range names {
		row, key, known := t.find(name)
		switch {
		case known && row.set != nil:
			err = cmp.Or(err, row.set(into, key, values[name]))
		case !known && !strings.HasPrefix(name, sidecarPrefix):
			unknown.names = append(unknown.names, name)
		}
	}
	return unknown, err
}

func (t parameterTable[T]) find(name string) (_ parameterRow[T], key string, ok bool) {
	for _, row := range t.rows {
		if key, ok := row.match(name); ok {
			return row, key, true
		}
	}
	return parameterRow[T]{}, "", false
}

// storeText returns the function that stores a value as it is in a field.
func storeText[T any](field func(*T) *string) func(*T, string, string) error {
	return func(into *T, _, value string) error {
		*field(into) = value
		return nil
	}
}
