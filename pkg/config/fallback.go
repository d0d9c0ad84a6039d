package config

// fallback is a value from another source for a key that is missing in the file.
type fallback struct {
	key    *Key
	text   string
	origin Origin
}

// fillFromEnvironment sets values that are missing in [Global] and clouds.yaml from the OS_*
// variables of
// https://docs.openstack.org/python-openstackclient/latest/cli/man/openstack.html#environment-variables.
func (r *reader) fillFromEnvironment(b *block) {
	if b.name != "" {
		return
	}
	b.authTypes[FromEnvironment] = authTypeOfEnvironment(r.env)
	var offers []fallback
	for i := range b.section.Keys {
		key := &b.section.Keys[i]
		if key.Name == "cloud" { // fillFromClouds has asked for it
			continue
		}
		for _, name := range key.Env {
			if text := r.env.lookup(name); text != "" {
				offers = append(offers, fallback{key, text, Origin{Kind: FromEnvironment, Name: name}})
				break
			}
		}
	}
	b.fill(offers)
}

// fill uses the fallbacks for keys that are empty. It never mixes two authentication methods, nor
// the ID of one object with the name of another: a password in the file must not be combined with
// the application credential of the shell that started the program.
func (b *block) fill(offers []fallback) {
	method := b.method()
	if method == "" {
		offers = b.latestAuthType().selectCredentials(offers)
	}
	taken := map[string]bool{}
	for i := range b.section.Keys {
		if key := &b.section.Keys[i]; b.has(key.Name) {
			taken[key.Either] = true
		}
	}
	if taken["domain"] { // it is that of this user and this project, where they have none of their own
		taken["user domain"] = taken["user domain"] || taken["user"]
		taken["project domain"] = taken["project domain"] || taken["project"]
	}
	for _, o := range offers {
		if o.key.Method == ByOIDC {
			b.oidcOffers = append(b.oidcOffers, o)
			continue
		}
		if b.has(o.key.Name) || o.key.Either != "" && taken[o.key.Either] || !b.allows(o.key, method) {
			continue
		}
		taken[o.key.Either] = true
		b.put(o.key.Name, o.text, o.origin)
	}
}

// method returns the authentication method that the values so far select, or "".
func (b *block) method() Method {
	switch {
	case b.has("application-credential-secret"), b.has("application-credential-id"), b.has("application-credential-name"):
		return ByApplicationCredential
	case b.has("trust-id"):
		return ByTrust
	case b.writesOIDC():
		return ByOIDC
	case b.has("password"):
		return ByPassword
	case b.has("token"):
		return ByToken
	default:
		return ""
	}
}

// allows reports whether a key may be set together with the selected method.
func (b *block) allows(key *Key, method Method) bool {
	if method == "" {
		return true
	}
	if method == ByOIDC {
		return key.Method == "" || key.Method == ByPassword
	}
	switch key.Either {
	case "user", "user domain", "domain":
		named := b.has("application-credential-name") && !b.has("application-credential-id")
		return method == ByPassword || method == ByTrust || method == ByApplicationCredential && named
	case "project", "project domain":
		return method == ByPassword || method == ByToken
	}
	return key.Method == "" || key.Method == method || method == ByTrust && key.Method == ByPassword
}

func (b *block) has(key string) bool {
	v := b.values[key]
	return v.text() != "" || v != nil && v.bare
}

func (b *block) put(key, text string, origin Origin) {
	b.values[key] = &value{texts: []string{text}, origin: origin}
}
