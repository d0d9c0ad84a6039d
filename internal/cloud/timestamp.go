package cloud

import "time"

// ParseTime parses the created_at or updated_at field of a resource, and returns the zero time if the text is not a
// timestamp. Octavia writes UTC without a time zone.
func ParseTime(text string) time.Time {
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05"} {
		if at, err := time.Parse(layout, text); err == nil {
			return at
		}
	}
	return time.Time{}
}
