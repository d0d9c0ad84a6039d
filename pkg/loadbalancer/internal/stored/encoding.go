package stored

import (
	"encoding/json"
	"strings"
)

// Parse decodes the value of the settings annotation. It returns the zero Settings unless the value is a JSON object of
// strings.
func Parse(text string) Settings {
	var entries map[string]string
	if err := json.Unmarshal([]byte(text), &entries); err != nil || entries == nil {
		return Settings{}
	}
	s := fromEntries(entries)
	s.exists = true
	return s
}

// SharedWith returns the shared-with entry from the value of a settings annotation. It is much cheaper than Parse for the
// majority of Services, which have no such entry.
func SharedWith(text string) string {
	if !strings.Contains(text, sharedWithKey) {
		return ""
	}
	return Parse(text).SharedWith.Value()
}

// String returns the value of the annotation, with the entries sorted by key.
func (s Settings) String() string {
	// Marshaling a map of strings cannot fail.
	text, _ := json.Marshal(s.entries())
	return string(text)
}

func fromEntries(entries map[string]string) Settings {
	s := Settings{notes: map[manualSettingKey]string{}, replacedListeners: map[string]replacedListener{}, annotations: map[AnnotationKey]string{}}
	for key, text := range entries {
		if fieldOf, found := fields[key]; found {
			fieldOf(&s).setText(text)
		} else if note, found := strings.CutPrefix(key, notePrefix); found {
			s.notes[manualSettingKey(note)] = text
		} else if port, found := strings.CutPrefix(key, replacedListenerPrefix); found {
			s.replacedListeners[port] = replacedListener(text)
		} else {
			s.annotations[ParseAnnotationKey(key)] = text
		}
	}
	return s
}

// entries is the inverse of fromEntries. The result is never nil.
func (s Settings) entries() map[string]string {
	all := map[string]string{}
	for key, text := range s.annotations {
		all[key.String()] = text
	}
	for port, listener := range s.replacedListeners {
		all[replacedListenerPrefix+port] = string(listener)
	}
	for note, text := range s.notes {
		all[notePrefix+string(note)] = text
	}
	for key, fieldOf := range fields {
		if text, present := fieldOf(&s).text(); present {
			all[key] = text
		}
	}
	return all
}
