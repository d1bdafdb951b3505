package probe

import (
	"errors"
	"strings"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/secrets"
)

// unexpectedResponseError is a failure whose text has nothing from the server except for numbers.
type unexpectedResponseError struct{ error }

// hideSecrets hides the secrets of a check in the reason of its failure. It keeps a reason that cannot have any, in which a word such as
// "status" would match the query by chance.
func hideSecrets(err error, c *spec.Check) error {
	if errors.As(err, new(unexpectedResponseError)) {
		return err
	}
	return secrets.HideInError(err, secretsOf(c)...)
}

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
