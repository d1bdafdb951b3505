package output

import (
	"encoding/json"
	"io"

	"github.com/goccy/go-yaml"

	"github.com/drover-lb/drover/internal/cmdline"
)

// Output formats in addition to text.
const (
	AsJSON = "json"
	AsYAML = "yaml"
	AsWide = "wide"
	AsName = "name"
)

var OutputFlag = cmdline.NewFormatFlag("text", "json", "yaml")

var FormatFlag = cmdline.NewFormatFlag("text", "wide", "name", "json", "yaml")

func PrintJSON(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(v)
}

// PrintAs prints v as json or yaml; done is false for another format.
func PrintAs(w io.Writer, format string, v any) (done bool, err error) {
	switch format {
	case AsJSON:
		return true, PrintJSON(w, v)
	case AsYAML:
		b, err := json.Marshal(v)
		if err == nil {
			b, err = yaml.JSONToYAML(b)
		}
		if err == nil {
			_, err = w.Write(b)
		}
		return true, err
	}
	return false, nil
}
