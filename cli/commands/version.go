package commands

import (
	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/internal/version"
)

// versionCommand does the same as --version, as other programs have such a command.
func versionCommand() *cli.Command {
	return &cli.Command{Name: "version", Usage: "print the version", Hidden: true, Action: func(c *cli.Context) error {
		_, err := c.App.Writer.Write([]byte("drover version " + version.Version + "\n"))
		return err
	}}
}
