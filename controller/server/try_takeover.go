package server

import (
	"context"
	"encoding/json"
	"io"

	"github.com/drover-lb/drover/api/healthcheck/probe"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/server/configcheck"
	"github.com/drover-lb/drover/controller/server/takeover"
	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/textfile"
)

// TryTakeover compares the director's file at path with this host, and writes the result as JSON. A specification in the input replaces
// the VIPs and services of the file.
func TryTakeover(ctx context.Context, path string, in io.Reader, out io.Writer) error {
	const name = "the specification"
	f, err := configcheck.Load(path, "")
	if err != nil {
		return err
	}
	content, err := textfile.ReadAll(in, name, conf.MaxFileSize)
	if err != nil {
		return err
	}
	if len(content) > 0 {
		shared, err := spec.ParseSpec(name, content)
		if err != nil {
			return err
		}
		f, err = f.With(shared)
		if err != nil {
			return err
		}
	}
	trial, err := takeover.Try(ctx, f, guardedProber{new(probe.Prober), func() *spec.File { return f }})
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(trial)
}
