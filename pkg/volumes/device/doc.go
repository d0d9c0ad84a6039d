// Package device finds the block device of a volume and its content, creates filesystems without
// ever overwriting data, and grows them.
//
// A device is identified by its serial in sysfs and by the links that udev derives from it, or else by its address. If
// these disagree, or several devices match a volume, the result is an error: using the wrong device is worse than using none.
package device
