package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"gopkg.in/gcfg.v1/types"
)

// entry is one cloud of a clouds.yaml with the file that it comes from. Format:
// https://docs.openstack.org/openstacksdk/latest/user/config/configuration.html.
type entry struct {
	file   string
	fields map[string]any
}

// lookup returns the value at a dotted path, or nil.
func (e entry) lookup(path string) any {
	var found any = e.fields
	for part := range strings.SplitSeq(path, ".") {
		fields, _ := found.(map[string]any)
		found = fields[part]
	}
	return found
}

// fillFromClouds sets missing values of a [Global] section from clouds.yaml if the section enables
// that.
func (r *reader) fillFromClouds(b *block) {
	if !r.usesClouds(b) {
		return
	}
	before := r.report.Count(Error)
	defer func() { b.incomplete = r.report.Count(Error) > before }()
	file, clouds := r.cloudsFile(b)
	if clouds == nil {
		return
	}
	name := r.cloudName(b, file, clouds)
	if name == "" {
		return
	}
	entries := r.layers(b, file, name, clouds)
	b.clouds = entries
	b.authTypes[FromClouds] = authTypeOfCloud(entries)
	var offers []fallback
	for i := range b.section.Keys {
		key := &b.section.Keys[i]
		for _, path := range key.Clouds {
			if o, ok := cloudsValue(key, path, entries); ok {
				offers = append(offers, o)
				break
			}
		}
	}
	b.fill(offers)
}

// usesClouds reports whether clouds.yaml is used: because of use-clouds, or of OS_CLOUD if the
// section has neither use-clouds nor auth-url.
func (r *reader) usesClouds(b *block) bool {
	if v := b.values["use-clouds"]; v != nil && (v.bare || v.text() != "") {
		on, err := types.ParseBool(v.text())
		on = v.bare || on && err == nil
		if !on {
			r.warnUnusedClouds(b)
		}
		return on
	}
	if b.name == "" && !b.has("auth-url") && r.env.lookup("OS_CLOUD") != "" {
		b.put("use-clouds", "true", Origin{Kind: FromEnvironment, Name: "OS_CLOUD"})
		return true
	}
	r.warnUnusedClouds(b)
	return false
}

func (r *reader) warnUnusedClouds(b *block) {
	for _, key := range []string{"clouds-file", "cloud"} {
		if b.has(key) {
			r.addProblem(b, key, Warning, "the key has no effect, because use-clouds is not true", "write use-clouds=true, or remove the line")
		}
	}
}

// cloudsFile finds and reads clouds.yaml.
func (r *reader) cloudsFile(b *block) (string, map[string]map[string]any) {
	candidates := []string{b.values["clouds-file"].text()}
	key, origin, advice := "clouds-file", Origin{Kind: FromSettings, Name: "the search for clouds.yaml"}, "write clouds-file=PATH"
	switch named := r.env.lookup("OS_CLIENT_CONFIG_FILE"); {
	case candidates[0] != "":
		origin = b.values["clouds-file"].origin
		if r.env.InspectOnly {
			r.locate(b, key, &candidates[0])
			advice = "check the path; if it is a path in the cluster's Pods, put the file next to this one"
		}
	case named != "":
		candidates, origin = []string{named}, Origin{Kind: FromEnvironment, Name: "OS_CLIENT_CONFIG_FILE"}
		b.put(key, named, origin)
	default:
		candidates, key = nil, "use-clouds"
		for _, dir := range r.env.CloudsDirs {
			candidates = append(candidates, filepath.Join(dir, "clouds.yaml"))
		}
	}
	if r.env.ReadFile == nil {
		r.addProblem(b, key, Error, "clouds.yaml is needed, but no other files are read in this mode", "write the credentials into "+r.name)
		return "", nil
	}
	for _, file := range candidates {
		text, err := r.env.ReadFile(file)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			r.addUnreadable(b, key, file, "cannot read "+file+": "+cause(err), readAdvice(err, "check its permissions"))
			return "", nil
		}
		if !b.has("clouds-file") {
			b.put("clouds-file", file, origin)
		}
		clouds := r.parseClouds(b, file, text, "clouds")
		if clouds != nil && len(clouds) == 0 {
			p := structureProblem(b.cloudsLines[file].find("clouds"), "clouds", "the file has no clouds")
			p.File = file
			r.add(*p)
			return "", nil
		}
		return file, clouds
	}
	r.addProblem(b, key, Error, "there is no "+strings.Join(candidates, ", nor "), advice)
	return "", nil
}

// parseClouds returns the entries below the top key of a YAML file, or nil after it has reported why not.
func (r *reader) parseClouds(b *block, file string, text []byte, top string) map[string]map[string]any {
	b.watch = append(b.watch, file)
	lines := splitYAML(Decode(text))
	b.cloudsLines[file] = lines
	if line := lines.findInvisible(); line > 0 {
		r.add(Problem{Severity: Warning, File: file, Line: line,
			Message: "the line has an invisible character in its indentation or at its key", Advice: "type the line again, with plain spaces"})
	}
	clouds, p := decodeClouds(lines, top)
	if p != nil {
		p.File = file
		r.add(*p)
	}
	return clouds
}

// blameCloudsFile is called when a key is missing. It reports the mistake in a valid clouds file that explains this, and
// returns whether there is one.
func (r *reader) blameCloudsFile(b *block, key string) bool {
	p := cmp.Or(b.emptyInClouds(key), b.suspect)
	if p == nil {
		return false
	}
	p.Section, p.Subsection = b.section.Name, b.name
	r.add(*p)
	return true
}

// emptyInClouds returns a problem if the cloud's entry has the key, but without text. YAML reads an unquoted password that
// begins with a character such as # or ! that way.
func (b *block) emptyInClouds(key string) *Problem {
	for _, e := range b.clouds {
		auth, _ := mapping(e.fields["auth"])
		for _, path := range b.section.key(key).Clouds {
			field := strings.TrimPrefix(path, "auth.")
			if content, found := auth[field]; found && scalar(content) == "" {
				return &Problem{Severity: Error, File: e.file, Line: b.cloudsLines[e.file].find(b.values["cloud"].text(), field),
					Message: "YAML reads no text as the value of " + field, Advice: "write the value in single quotes"}
			}
		}
	}
	return nil
}

// cloudName returns the name of the entry to use: that of cloud or OS_CLOUD, or the only one.
func (r *reader) cloudName(b *block, file string, clouds map[string]map[string]any) string {
	names := slices.Sorted(maps.Keys(clouds))
	advice := "the file has " + clip(strings.Join(names, ", "))
	name := b.values["cloud"].text()
	switch env := r.env.lookup("OS_CLOUD"); {
	case name != "":
	case env != "":
		name = env
		b.put("cloud", env, Origin{Kind: FromEnvironment, Name: "OS_CLOUD"})
	case len(names) == 1:
		b.put("cloud", names[0], Origin{Kind: FromClouds, Name: file})
		return names[0]
	default:
		r.addProblem(b, "use-clouds", Error, "the file "+file+" has several clouds, and none is chosen", "write cloud=NAME; "+advice)
		return ""
	}
	if _, ok := clouds[name]; ok {
		return name
	}
	p := b.problem("cloud", Error, fmt.Sprintf("there is no cloud %s in %s", quote(clip(name)), file), advice)
	p.Kind = UnknownCloud
	r.add(p)
	return ""
}

// layers returns the entries that make up a cloud, the one with the highest priority first:
// secure.yaml, clouds.yaml, and the profile in clouds-public.yaml.
func (r *reader) layers(b *block, file, name string, clouds map[string]map[string]any) []entry {
	own := entry{file, clouds[name]}
	secure, _ := r.entryBeside(b, own, "secure.yaml", "clouds", name)
	return []entry{secure, own, r.profile(b, own)}
}

// entryBeside reads an entry of another file in the folder of clouds.yaml, and reports whether that
// file exists. An entry that is not found has no fields.
func (r *reader) entryBeside(b *block, own entry, base, top, name string) (entry, bool) {
	file := filepath.Join(filepath.Dir(own.file), base)
	text, err := r.env.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return entry{}, false
	}
	if err != nil {
		r.add(Problem{Severity: Error, File: file, UnreadableFile: file, Message: "cannot read the file: " + cause(err), Advice: readAdvice(err, "check its permissions")})
		return entry{}, true
	}
	return entry{file, r.parseClouds(b, file, text, top)[name]}, true
}

// profile returns the entry of clouds-public.yaml that a cloud names. openstacksdk also has the
// profiles of vendors built in, which are not known here.
func (r *reader) profile(b *block, own entry) entry {
	field := "profile"
	if scalar(own.fields[field]) == "" {
		field = "cloud" // the older name
	}
	name := scalar(own.fields[field])
	if name == "" {
		return entry{}
	}
	found, fileExists := r.entryBeside(b, own, "clouds-public.yaml", "public-clouds", name)
	if found.fields != nil {
		return found
	}
	undefined := Problem{
		Severity: Error, File: own.file,
		Message: fmt.Sprintf("%s names %s, which is not defined in a clouds-public.yaml beside this file", field, quote(clip(name))),
		Advice:  "remove " + field + ", and write the vendor's auth_url under auth in its place: Underlay has no built-in profiles",
	}
	_, isText := own.fields[field].(string) // false is no name
	hasURL := b.has("auth-url") || own.lookup("auth.auth_url") != nil
	switch {
	case isText && !fileExists:
		r.add(undefined)
	case !hasURL:
		b.suspect = &undefined
	}
	return entry{}
}

// cloudsValue looks up a dotted path in the entries. A leading "!" inverts a bool.
func cloudsValue(key *Key, path string, entries []entry) (fallback, bool) {
	path, inverted := strings.CutPrefix(path, "!")
	for _, e := range entries {
		found := e.lookup(path)
		text := scalar(found)
		if text == "" {
			continue
		}
		if l, isLiteral := found.(literal); isLiteral && key.Kind == Bool {
			text = l.resolved
		}
		if on, err := types.ParseBool(text); inverted && err == nil {
			text = fmt.Sprint(!on)
		}
		return fallback{key, text, Origin{Kind: FromClouds, Name: e.file}}, true
	}
	return fallback{}, false
}
