package session

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"

	"github.com/gophercloud/gophercloud/v2"
)

// envelope has the fields of a page other than its entries.
type envelope struct {
	// next and previous are the query parameters of the page's links, or nil if there is no such link. The rest of a
	// link is never used, because a service behind a proxy often does not know its own URL, and the token must not be
	// sent to any other.
	next, previous url.Values
	// total is the length of the whole list, which only Barbican reports.
	total *int
	// size is the length of the page in bytes.
	size int64
}

// Page reads one page and returns the query of its link to the next one, or nil.
func Page[T any](ctx context.Context, client *gophercloud.ServiceClient, path, key string) ([]T, url.Values, error) {
	var entries []T
	meta, err := readPage(ctx, client, path, key, func(entry *T, _ int64) error {
		if len(entries) == maxEntries {
			collection, _, _ := strings.Cut(path, "?")
			return errLimitExceeded("GET /"+collection, "list", maxEntries, "entries")
		}
		entries = append(entries, *entry)
		return nil
	})
	if err != nil {
		return nil, nil, err
	}
	return entries, meta.next, nil
}

// readPage requests one page and calls add with each entry and the byte offset in the response body at which that
// entry ends.
func readPage[T any](ctx context.Context, client *gophercloud.ServiceClient, path, key string, add func(*T, int64) error) (envelope, error) {
	response, err := client.Get(ctx, client.ServiceURL(path), nil, &gophercloud.RequestOpts{KeepResponseBody: true})
	if err != nil {
		return envelope{}, err
	}
	defer func() { _ = response.Body.Close() }() // it is in memory
	meta, err := decodePage(response.Body, key, add)
	if err != nil {
		return envelope{}, fmt.Errorf("read list of %s: %w", key, err)
	}
	return meta, nil
}

// decodePage decodes entry by entry, so that there is never a second copy of a large page.
func decodePage[T any](body io.Reader, key string, add func(*T, int64) error) (meta envelope, err error) {
	in, found := json.NewDecoder(body), false
	if first, err := in.Token(); err != nil || first != json.Delim('{') {
		return meta, errors.New("the response is not a JSON object")
	}
	for in.More() {
		name, err := in.Token()
		if err != nil {
			return meta, err
		}
		switch name {
		case key:
			found, err = true, decodeEntries(in, add)
		case key + "_links", strings.TrimSuffix(key, "s") + "_links": // Cinder has group_links and volume_type_links
			err = meta.decodeLinks(in)
		case "total":
			err = in.Decode(&meta.total)
		default:
			err = in.Decode(new(json.RawMessage))
		}
		if err != nil {
			return meta, err
		}
	}
	if _, err := in.Token(); err != nil {
		return meta, fmt.Errorf("the response is cut off: %w", err)
	}
	if !found {
		return meta, fmt.Errorf("the response has no %q", key)
	}
	meta.size = in.InputOffset()
	return meta, nil
}

func decodeEntries[T any](in *json.Decoder, add func(*T, int64) error) error {
	switch first, err := in.Token(); {
	case err != nil || first == nil:
		return err
	case first != json.Delim('['):
		return errors.New("it is not a list")
	}
	for in.More() {
		var entry T
		if err := in.Decode(&entry); err != nil {
			return err
		}
		if err := add(&entry, in.InputOffset()); err != nil {
			return err
		}
	}
	_, err := in.Token()
	return err
}

func (e *envelope) decodeLinks(in *json.Decoder) error {
	var links []struct{ Rel, Href string }
	if err := in.Decode(&links); err != nil {
		return fmt.Errorf("read its links: %w", err)
	}
	for _, link := range links {
		_, text, _ := strings.Cut(link.Href, "?")
		query, _ := url.ParseQuery(text) // it skips what it cannot read
		switch link.Rel {
		case "next":
			if query.Get(markerKey) == "" {
				return errors.New("its link to the next page has no marker")
			}
			e.next = query
		case "previous":
			e.previous = query
		}
	}
	return nil
}
