package apiserver

import (
	"context"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/secrets"
)

// hideSecrets removes the secrets from the response to a change, unless its user may read the specification. out may be nil.
func hideSecrets(ctx context.Context, out *admin.Changed) *admin.Changed {
	if out != nil && routes.Restricted(ctx) != nil {
		api.HideSecrets(out)
	}
	return out
}

// withoutSecrets returns a document without its secrets. One that has none is unchanged.
func withoutSecrets(content string) (string, error) {
	document, err := conf.ExpandedTree([]byte(content))
	if err != nil {
		return "", err
	}
	if text, found := secrets.HideDocument(document); found {
		return text, nil
	}
	return content, nil
}
