package cmdline

import (
	"strings"

	"github.com/urfave/cli/v2"
)

// FormatFlag is the option --output, with the formats that a command can print.
type FormatFlag struct {
	*cli.StringFlag
	Formats []string
}

// NewFormatFlag returns the option --output with the alias -o. The first format is the default.
func NewFormatFlag(formats ...string) *FormatFlag {
	usage := "print as `FORMAT`: " + strings.Join(formats, ", ")
	return &FormatFlag{&cli.StringFlag{Name: "output", Aliases: []string{"o"}, Value: formats[0], Usage: usage}, formats}
}

// WithoutAlias removes the alias -o, for commands in which it has another meaning, and returns f.
func (f *FormatFlag) WithoutAlias() *FormatFlag {
	f.Aliases = nil
	return f
}

// formats returns the formats of the option --output; nil without that option.
func formats(flags []cli.Flag) []string {
	if f, ok := Option(flags, "output").(*FormatFlag); ok {
		return f.Formats
	}
	return nil
}
