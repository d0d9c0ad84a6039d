package config

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
)

// checkTLS checks the TLS settings of a [Global] section together with the
// files that they name, and lists the files to watch.
func (r *reader) checkTLS(b *block, g *Global) {
	r.locate(b, "ca-file", &g.CAFile)
	r.locate(b, "cert-file", &g.CertFile)
	r.locate(b, "key-file", &g.KeyFile)
	switch {
	case g.TLSInsecure && g.CAFile != "":
		r.addProblem(b, "tls-insecure", Warning, "certificates are not verified, so ca-file has no effect", "remove the line: ca-file is enough")
	case g.TLSInsecure:
		r.addProblem(b, "tls-insecure", Warning, "certificates are not verified: anyone on the network path can read the credentials",
			"write ca-file=PATH of the cloud's CA instead")
	}
	if ca := r.content(b, "ca-file", g.CAFile); ca != nil && !x509.NewCertPool().AppendCertsFromPEM(ca) {
		r.addProblem(b, "ca-file", Error, "the file has no certificate", "it has to be in PEM format: -----BEGIN CERTIFICATE-----")
	}
	r.checkPair(b, g)
	for _, file := range append(b.watch, g.CAFile, g.CertFile, g.KeyFile) {
		if file != "" && !slices.Contains(g.WatchFiles, file) {
			g.WatchFiles = append(g.WatchFiles, file)
		}
	}
}

// checkPair checks that a client certificate and its key belong together.
func (r *reader) checkPair(b *block, g *Global) {
	switch {
	case g.CertFile != "" && g.KeyFile == "":
		r.addProblem(b, "key-file", Error, "cert-file has no key", "write key-file=PATH as well")
	case g.CertFile == "" && g.KeyFile != "":
		r.addProblem(b, "cert-file", Error, "key-file has no certificate", "write cert-file=PATH as well")
	}
	cert, key := r.content(b, "cert-file", g.CertFile), r.content(b, "key-file", g.KeyFile)
	if cert == nil || key == nil {
		return
	}
	if _, err := tls.X509KeyPair(cert, key); err != nil {
		r.addProblem(b, "cert-file", Error, "cert-file and key-file do not belong together, or are not PEM", "check both files")
	}
}

// locate replaces a path that does not exist by the file of that name in the directory of the
// configuration, and reports that.
func (r *reader) locate(b *block, key string, path *string) {
	if *path == "" || r.env.ReadFile == nil || r.env.Dir == "" {
		return
	}
	if _, err := r.env.ReadFile(*path); !errors.Is(err, fs.ErrNotExist) {
		return
	}
	folders := []string{r.env.Dir}
	if v := b.values[key]; r.env.InspectOnly && v != nil && v.origin.Kind == FromClouds {
		folders = append(folders, filepath.Dir(v.origin.Name))
	}
	for _, folder := range folders {
		for _, name := range r.copies(*path) {
			beside := filepath.Join(folder, name)
			if _, err := r.env.ReadFile(beside); err == nil {
				r.addProblem(b, key, Note, "there is no "+*path+" here; "+beside+" is used", "")
				*path = beside
				return
			}
		}
	}
}

// copies returns the names under which a copy of the file may exist: its base name, and before that
// with the directories of its path.
func (r *reader) copies(path string) []string {
	names := []string{filepath.Base(path)}
	for folder := filepath.Dir(path); r.env.InspectOnly && filepath.Dir(folder) != folder; folder = filepath.Dir(folder) {
		names = append([]string{filepath.Join(filepath.Base(folder), names[0])}, names...)
	}
	return names
}

// content reads the file that a key names. It returns nil if the file cannot be read, which it
// reports, or if no files are read.
func (r *reader) content(b *block, key, file string) []byte {
	if file == "" || r.env.ReadFile == nil {
		return nil
	}
	text, err := r.env.ReadFile(file)
	if err != nil {
		r.addUnreadable(b, key, file, "cannot read the file: "+cause(err),
			readAdvice(err, "check the path and its permissions; if it is a path in the cluster's Pods, put the file next to this one"))
		return nil
	}
	if text == nil {
		return []byte{}
	}
	return text
}
