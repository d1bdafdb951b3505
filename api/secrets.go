package api

import (
	"encoding/json"

	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/secrets"
)

// HideSecrets removes the secrets from the differences and the plan.
func HideSecrets(c *admin.Changed) {
	for i, line := range c.Changes {
		c.Changes[i] = secrets.HideLines(line)
	}
	if c.Plan != nil {
		var text string
		_ = json.Unmarshal(c.Plan, &text) // an invalid plan becomes empty
		c.Plan, _ = json.Marshal(secrets.HideLines(text))
	}
}
