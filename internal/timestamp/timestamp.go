// Package timestamp parses the created_at and updated_at fields of OpenStack resources.
package timestamp

import "time"

// Parse returns the zero time if the text is not a timestamp. Octavia writes UTC without a time zone.
func Parse(text string) time.Time {
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05"} {
		if at, err := time.Parse(layout, text); err == nil {
			return at
		}
	}
	return time.Time{}
}
