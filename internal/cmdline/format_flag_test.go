package cmdline

import (
	"io"
	"testing"

	"github.com/urfave/cli/v2"
)

func TestFormatsDoNotDependOnTheHelpText(t *testing.T) {
	for format, valid := range map[string]bool{"text": true, "json": true, "xml": false} {
		flag := NewFormatFlag("text", "json")
		flag.Usage = "in other words: xml"
		app := &cli.App{Flags: []cli.Flag{flag}, Action: checkFormat, Writer: io.Discard, ExitErrHandler: func(*cli.Context, error) {}}
		if err := app.Run([]string{"drover", "-o", format}); (err == nil) != valid {
			t.Errorf("-o %s: %v", format, err)
		}
	}
}
