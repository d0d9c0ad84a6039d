package testcluster

import "regexp"

var complaint = regexp.MustCompile(`(?m)^[WEF]\d{4} .*\n?`)

// Complaints returns the warnings and errors in a log of klog's text format.
func Complaints(log string) []string { return complaint.FindAllString(log, -1) }
