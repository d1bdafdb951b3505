package main

import (
	"context"
	"encoding/json"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/cmd/drover/internal/output"
	"github.com/drover-lb/drover/cmd/drover/internal/status"
	"github.com/drover-lb/drover/cmd/internal/api"
)

// isDistributor reports whether the fields that fetchSite returns come from a distributor, whose socket --director can name.
func isDistributor(fields map[string]json.RawMessage) bool { return fields["engine"] != nil }

// fetchDistributor returns the status of the distributor that d is connected to.
func fetchDistributor(ctx context.Context, d *api.Client) (*status.Host, error) {
	host := &status.Host{Distributor: new(api.Distributor)}
	return host, d.Do(ctx, "GET", "/v1/status", nil, host.Distributor)
}

func printDistributor(ctx context.Context, c *cli.Context, d *api.Client) error {
	host, err := fetchDistributor(ctx, d)
	if err != nil {
		return err
	}
	return host.Print(c.App.Writer, output.PaintFor(c), time.Now())
}
