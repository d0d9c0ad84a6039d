package openstack

import (
	"fmt"
	"net/http"
)

// DefaultOctaviaRequestLimit is the default of max_request_body_size, which Octavia enforces since 2024.1.
const DefaultOctaviaRequestLimit = 114688

// SetOctaviaRequestLimit sets the size in bytes of the largest request body that Octavia accepts; 0 is no limit.
// A larger request gets 413 and has no effect.
func (c *Cloud) SetOctaviaRequestLimit(bytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.octavia.maxBody = bytes
}

// checkSize follows RequestBodySizeLimiter in oslo_middleware/sizelimit.py, the first middleware of octavia/api/app.py.
// Its answer has webob's form, without a faultstring.
func (o *octavia) checkSize(r *request) *response {
	if o.maxBody <= 0 || len(r.Body) <= o.maxBody {
		return nil
	}
	return &response{Status: http.StatusRequestEntityTooLarge, Body: map[string]any{
		"code": "413 Request Entity Too Large", "title": "Request Entity Too Large",
		"message": fmt.Sprintf("Request is too large. Larger than max_request_body_size (%d).<br /><br />\n\n\n", o.maxBody),
	}}
}
