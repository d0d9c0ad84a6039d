package simulate

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"underlay/internal/smallfile"
	"underlay/internal/text"
	simulator "underlay/sandbox/openstack"
)

// writtenBy is the first line of every file that `underlay simulate` writes. Files without it
// belong to somebody else and are not replaced.
const writtenBy = "# Written by underlay simulate, again at each start.\n"

// usageText prints how to use the simulated cloud.
type usageText struct {
	cloud               *simulator.Cloud
	name, routerID, url string
	devices             *deviceFolder
}

func (i usageText) cloudConf() string {
	text := i.cloud.CloudConf(i.url)
	if i.routerID != "" {
		text = strings.TrimRight(text, "\n") + "\n\n[Route]\nrouter-id=" + i.routerID + "\n"
	}
	return text
}

// print prints how to use the cloud. With a directory, it writes the two files there, readable by
// their owner only.
func (i usageText) print(out io.Writer, folder string) error {
	var b strings.Builder
	fmt.Fprintf(&b, "Simulated OpenStack on %s\nLive page:  %s/\nKeystone:   %s\n", i.url, i.url, simulator.IdentityURL(i.url))
	clouds := "clouds.yaml"
	if folder == "" {
		fmt.Fprintf(&b, "\n--- cloud.conf ---\n%s\n--- clouds.yaml ---\n%s\n---\n", i.cloudConf(), i.cloud.CloudsYAML(i.url))
	} else {
		written, err := i.write(folder)
		if err != nil {
			return err
		}
		clouds = written
		fmt.Fprintf(&b, "cloud.conf: %s\nclouds.yaml: %s\n", filepath.Join(filepath.Dir(written), "cloud.conf"), written)
	}
	i.devices.introduce(&b, i.url)
	hint := ""
	if folder == "" {
		hint = "\n(save the text above as clouds.yaml, or start with --write-config DIR)"
	}
	fmt.Fprintf(&b, `
With the openstack client%s:
  export OS_CLIENT_CONFIG_FILE=%s OS_CLOUD=%s
  openstack server list
  openstack router list
OS_CLOUD=%s is the administrator.

Ctrl-C stops it.
`, hint, text.Quote(clouds), text.Quote(i.name), text.Quote(i.name+"-admin"))
	if _, err := io.WriteString(out, b.String()); err != nil {
		return fmt.Errorf("print how to use the cloud: %w", err)
	}
	return nil
}

// write puts both files into the folder and returns the path of clouds.yaml.
func (i usageText) write(folder string) (clouds string, err error) {
	if folder, err = filepath.Abs(folder); err != nil {
		return "", fmt.Errorf("find the folder of --write-config: %w", err)
	}
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return "", fmt.Errorf("create the folder of --write-config: %w", err)
	}
	clouds = filepath.Join(folder, "clouds.yaml")
	return clouds, errors.Join(
		writeGenerated(filepath.Join(folder, "cloud.conf"), i.cloudConf()),
		writeGenerated(clouds, i.cloud.CloudsYAML(i.url)),
	)
}

// writeGenerated replaces a file atomically, unless this program did not write it.
func writeGenerated(path, text string) error {
	old, err := smallfile.Read(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return fmt.Errorf("inspect %s: %w", path, err)
	case !strings.HasPrefix(string(old), writtenBy):
		return fmt.Errorf("%s was not written by underlay simulate and is not overwritten; choose another folder", path)
	}
	temporary := path + ".new"
	if err := os.Remove(temporary); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("write %s: %w", path, err)
	}
	if err := os.WriteFile(temporary, []byte(writtenBy+text), 0o600); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	if err := os.Rename(temporary, path); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}
