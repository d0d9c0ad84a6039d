package device

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// ataDriver matches the drivers of libata, such as ahci (q35) and ata_piix (i440fx).
var ataDriver = regexp.MustCompile(`^(ahci|[ps]?ata_)`)

// Discover makes the SCSI hosts look for new devices. It leaves out those for SATA and IDE: no volume is
// plugged in there, and a scan resets their links.
func (h Host) Discover() error {
	hosts, err := filepath.Glob(filepath.Join(h.Sys, "class", "scsi_host", "*"))
	if err != nil {
		return fmt.Errorf("list the SCSI hosts: %w", err)
	}
	var errs []error
	for _, host := range hosts {
		driver := attribute(host, "proc_name")
		if ataDriver.MatchString(driver) {
			continue
		}
		scan := filepath.Join(host, "scan")
		errs = append(errs, writeSysfs(scan, "- - -"))
		if driver == "virtio_scsi" {
			for _, address := range h.overlookedLUNs(strings.TrimPrefix(filepath.Base(host), "host")) {
				errs = append(errs, writeSysfs(scan, address))
			}
		}
	}
	return errors.Join(errs...)
}

// overlookedLUNs returns "CHANNEL TARGET LUN" for each disk that a target of the SCSI host reports but the kernel does
// not have. A normal scan can miss such disks. Once Linux has probed a LUN that QEMU does not have, as after a late
// hot-plug event, it stops sending REPORT LUNS to the target, and its scan ends at the first gap in the numbers.
func (h Host) overlookedLUNs(hostNumber string) []string {
	devices := filepath.Join(h.Sys, "bus", "scsi", "devices")
	firstDisks, _ := filepath.Glob(filepath.Join(devices, hostNumber+":*:*:0", "block", "*"))
	var overlooked []string
	for _, disk := range firstDisks {
		address := strings.Split(filepath.Base(filepath.Dir(filepath.Dir(disk))), ":")
		channel, target := address[1], address[2]
		luns, _ := reportLUNs(filepath.Join(h.Dev, filepath.Base(disk))) // if this fails, only the kernel's own scan applies
		for _, lun := range luns {
			if _, err := os.Stat(filepath.Join(devices, fmt.Sprintf("%s:%s:%s:%d", hostNumber, channel, target, lun))); err != nil {
				overlooked = append(overlooked, fmt.Sprintf("%s %s %d", channel, target, lun))
			}
		}
	}
	return overlooked
}
