package proxy

import "github.com/drover-lb/drover/distributor/http1"

// answerChallenge responds to http-01 challenges (RFC 8555, section 8.3), which take precedence over all routes.
func (c *client) answerChallenge(r *http1.Request) bool {
	text, ok := c.w.challenges[string(r.Target)]
	if !ok {
		return false
	}
	c.changes = headerChanges{}
	c.w.startRecord(&c.record, c.listener, c.from, r, -1, c.stream)
	c.respond(200, nil, "application/octet-stream", text)
	return true
}
