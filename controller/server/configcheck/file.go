// Package configcheck validates the file of a director, and reports what this host lacks for it.
package configcheck

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/web"
	"github.com/drover-lb/drover/controller/director"
	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/keyring"
	"github.com/drover-lb/drover/internal/daemon"
	"github.com/drover-lb/drover/internal/daemon/process"
	"github.com/drover-lb/drover/internal/notify"
	"github.com/drover-lb/drover/internal/phrase"
)

// Load reads a director's file. dataDir has the replicated specification, which a director that has left its cluster may still serve; ""
// for none. The error is an [*process.ConfigError].
func Load(path, dataDir string) (*spec.File, error) { return load(spec.Load, path, dataDir) }

// LoadWith is like [Load], and reuses what l has parsed before.
func LoadWith(l *spec.Loader, path, dataDir string) (*spec.File, error) {
	return load(l.Load, path, dataDir)
}

func load(read func(path string) (*spec.File, error), path, dataDir string) (*spec.File, error) {
	f, err := read(path)
	if err != nil && dataDir != "" {
		if former, formerErr := director.LoadFormerMember(path, dataDir); formerErr == nil {
			f, err = former, nil
		}
	}
	if err != nil {
		return nil, &process.ConfigError{Err: err}
	}
	warn := func(place, text string) {
		f.Warnings = append(f.Warnings, &conf.Error{File: path, Pos: conf.Pos{Line: 1, Column: 1}, Place: place, Message: text})
	}
	if f.FromCluster {
		warn("", "has no vips and services, so those of the former cluster apply; to keep them in this file, append the output of drover save")
	}
	if o := f.Cluster; o != nil && !slices.Contains(o.Names(), o.Name) {
		warn("cluster: voters", fmt.Sprintf("does not have %q, which is therefore being removed from the cluster", o.Name))
	}
	return f, nil
}

// Warn logs the warnings about a file and the files that it refers to.
func Warn(log *slog.Logger, f *spec.File) {
	for _, w := range f.Warnings {
		log.Warn("configuration warning", "warning", w.Error())
	}
	for _, text := range unusableFiles(f) {
		log.Warn("configuration warning", "warning", text)
	}
}

// Describe validates a file, without side effects, and returns it with all its warnings and a one-line summary. The error is an
// [*process.ConfigError].
func Describe(path, dataDir string) (f *spec.File, summary string, err error) {
	f, err = Load(path, dataDir)
	if err != nil {
		return nil, "", err
	}
	if err := f.Warnings.Refusal(); err != nil {
		return nil, "", &process.ConfigError{Err: err}
	}
	n := 0
	for i := range f.Spec.Services {
		n += len(f.Spec.Services[i].RealServers)
	}
	if f.Cluster != nil {
		// The file may be validated on a host without the key.
		switch _, err := keyring.ReadFile(f.Cluster.KeyFile); {
		case errors.Is(err, fs.ErrNotExist):
			f.Warnings = append(f.Warnings, &conf.Error{File: path, Pos: conf.Pos{Line: 1, Column: 1}, Place: "cluster: key_file", Message: err.Error()})
		case err != nil:
			return nil, "", &process.ConfigError{Err: err}
		}
	}
	missing, err := web.CheckFiles(&f.HTTP)
	if missing != nil {
		f.Warnings = append(f.Warnings, &conf.Error{File: path, Pos: conf.Pos{Line: 1, Column: 1}, Place: "http: tls", Message: missing.Error()})
	}
	if err != nil {
		return nil, "", &process.ConfigError{Err: fmt.Errorf("%s: http: tls: %w", path, err)}
	}
	for i := range f.Notify {
		missing, err := notify.CheckFiles(&f.Notify[i])
		place := "director: notify: " + f.Notify[i].Name
		if missing != nil { // the file may be validated on another host
			f.Warnings = append(f.Warnings, &conf.Error{File: path, Pos: conf.Pos{Line: 1, Column: 1}, Place: place, Message: missing.Error()})
		}
		if err != nil {
			return nil, "", &process.ConfigError{Err: fmt.Errorf("%s: %s: %w", path, place, err)}
		}
	}
	if f.Replicated {
		return f, fmt.Sprintf("%s: valid: a director of a cluster; VIPs and services are replicated", path), nil
	}
	return f, fmt.Sprintf("%s: valid: %s, %s, %s", path,
		phrase.Plural(len(f.Spec.VIPs), "VIP"), phrase.Plural(len(f.Spec.Services), "service"),
		phrase.Plural(n, "real server")), nil
}

// Checker checks the file of a director before its start.
type Checker struct {
	DataDir string // see [Load]
}

// Check validates a file and prints the errors and warnings, one per line, like a compiler.
func (c *Checker) Check(path string, stdout, stderr io.Writer) (*daemon.Checked, error) {
	f, summary, err := Describe(path, c.DataDir)
	if err != nil {
		fmt.Fprintln(stderr, err)
		return nil, cli.Exit("", daemon.ExitUsage)
	}
	for _, w := range f.Warnings {
		fmt.Fprintf(stderr, "%s (warning)\n", w)
	}
	for _, text := range append(MissingOnHost(f), missingForNAT(f, c.DataDir)...) {
		fmt.Fprintf(stderr, "%s: %s (warning)\n", path, text)
	}
	fmt.Fprintln(stdout, summary)
	return c.checked(f), nil
}
