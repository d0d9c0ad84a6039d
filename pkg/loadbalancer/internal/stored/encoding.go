package stored

import (
	"encoding/json"
	"strings"
)

// Parse decodes the load-balancer-settings annotation. Anything but a JSON object of strings yields the zero Settings.
func Parse(text string) Settings {
	var entries map[string]string
	if err := json.Unmarshal([]byte(text), &entries); err != nil || entries == nil {
		return Settings{}
	}
	s := settingsFromEntries(entries)
	s.exists = true
	return s
}

// ParseSharedWith returns the Settings.SharedWith entry of a load-balancer-settings annotation, or "". It is faster than
// Parse in the usual case that the entry is absent.
func ParseSharedWith(text string) string {
	if !strings.Contains(text, sharedWithKey) {
		return ""
	}
	return Parse(text).SharedWith.Value()
}

// WithoutFormat returns a load-balancer-settings annotation without its Settings.Format entry.
func WithoutFormat(text string) string {
	s := Parse(text)
	s.Format.Remove()
	return s.String()
}

// String encodes s as the load-balancer-settings annotation, sorted by key.
func (s Settings) String() string {
	// Marshaling a map of strings cannot fail.
	text, _ := json.Marshal(s.entries())
	return string(text)
}

func settingsFromEntries(entries map[string]string) Settings {
	s := Settings{manualEntries: map[manualEntryKey]string{}, replacedListeners: map[string]replacedListenerJSON{}, annotations: map[AnnotationKey]string{}}
	for key, text := range entries {
		if fieldOf, found := fields[key]; found {
			fieldOf(&s).setText(text)
		} else if note, found := strings.CutPrefix(key, manualKeyPrefix); found {
			s.manualEntries[manualEntryKey(note)] = text
		} else if port, found := strings.CutPrefix(key, replacedListenerPrefix); found {
			s.replacedListeners[port] = replacedListenerJSON(text)
		} else {
			s.annotations[ParseAnnotationKey(key)] = text
		}
	}
	return s
}

// entries returns the keys and values of the JSON object. The result is never nil.
func (s Settings) entries() map[string]string {
	all := map[string]string{}
	for key, text := range s.annotations {
		all[key.String()] = text
	}
	for port, listener := range s.replacedListeners {
		all[replacedListenerPrefix+port] = string(listener)
	}
	for note, text := range s.manualEntries {
		all[manualKeyPrefix+string(note)] = text
	}
	for key, fieldOf := range fields {
		if text, present := fieldOf(&s).text(); present {
			all[key] = text
		}
	}
	return all
}
