package probe

import (
	"strings"

	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/internal/secrets"
)

// secretsOf returns the secrets that an HTTP check sends. A server may repeat them in a response that becomes the reason of a failure.
func secretsOf(c *spec.Check) (out []string) {
	add := func(part secrets.Part, text string) {
		if _, secret := part.Cut(text); secret != "" {
			out = append(out, secret)
		}
	}
	add(secrets.Query, c.HTTP.URI)
	for line := range strings.Lines(c.HTTP.Headers) {
		add(secrets.Field, line)
	}
	return out
}
