package secrets

import (
	"slices"
	"strings"
)

// minWord is the length of the shortest word that [HideEcho] hides, in bytes. Shorter ones would match by chance.
const minWord = 4

// HideEcho hides the words of secrets in a text from a server, which may repeat what it has received.
func HideEcho(text string, secrets ...string) string {
	var words []string
	for _, s := range secrets {
		words = append(words, strings.FieldsFunc(s, func(c rune) bool { return c <= ' ' || c == '&' || c == '=' })...)
	}
	slices.SortFunc(words, func(a, b string) int { return len(b) - len(a) })
	var pairs []string
	for _, w := range words {
		if len(w) >= minWord && strings.Contains(text, w) {
			pairs = append(pairs, w, Hidden)
		}
	}
	if pairs == nil {
		return text
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// HideInError is like [HideEcho] for the text of an error. The result wraps err.
func HideInError(err error, secrets ...string) error {
	if err == nil || len(secrets) == 0 {
		return err
	}
	if text := HideEcho(err.Error(), secrets...); text != err.Error() {
		return &hiddenError{text: text, cause: err}
	}
	return err
}

type hiddenError struct {
	text  string
	cause error
}

func (e *hiddenError) Error() string { return e.text }

func (e *hiddenError) Unwrap() error { return e.cause }
