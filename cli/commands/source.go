package commands

import (
	"context"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
)

var sourceFlag = &cli.StringFlag{Name: "source", Usage: "use the VIPs and services of source `NAME` instead of the specification",
	Action: func(_ *cli.Context, name string) error {
		if name == "" { // an unset variable in a script must not replace the specification
			return cli.Exit("--source is empty: must be the name of a source", 2)
		}
		return nil
	}}

// savedText returns the source that the command names, or the specification, and its text.
func savedText(ctx context.Context, c *cli.Context, d *api.Client) (whole any, text string, err error) {
	if name := c.String("source"); name != "" {
		source, err := api.GetSource.Call(ctx, d, api.With("name", name))
		return source, source.Content, err
	}
	doc, err := api.GetSpecification.Call(ctx, d)
	doc.Version = doc.Condition()
	return doc, doc.Content, err
}

// forSource returns the route for the source that the command names, or otherwise for the specification, and its parameter.
func forSource[Route any](c *cli.Context, ofSpecification, ofSource Route) (Route, api.Parameter) {
	name := api.With("name", c.String("source"))
	if c.String("source") == "" {
		return ofSpecification, name
	}
	return ofSource, name
}
