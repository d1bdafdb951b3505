package keyref

import "github.com/drover-lb/drover/internal/conf/secrets"

// secretText describes the values of the attribute "secret"; "" for others.
func secretText(part string) string {
	return map[secrets.Part]string{
		secrets.Value:     "the value",
		secrets.Field:     "what follows the name",
		secrets.Query:     "the query",
		secrets.URL:       "everything except for the host",
		secrets.Arguments: "the arguments",
	}[secrets.Part(part)]
}
