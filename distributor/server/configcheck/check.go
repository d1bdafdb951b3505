// Package configcheck validates the configuration file of a distributor and reports missing prerequisites on this host.
package configcheck

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api/web"
	"github.com/drover-lb/drover/distributor/proxy"
	"github.com/drover-lb/drover/distributor/resolve"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/daemon"
	"github.com/drover-lb/drover/internal/daemon/process"
	"github.com/drover-lb/drover/internal/phrase"
)

// unresolvedNames returns a warning for each host name of a real server that cannot be resolved.
func unresolvedNames(f *distconf.File) []string {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	names := f.ServerNames()
	found, slots := make([]string, len(names)), make(chan struct{}, 32)
	var g sync.WaitGroup
	for i, host := range names {
		g.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			if _, _, err := resolve.Lookup(ctx, host); err != nil {
				found[i] = fmt.Sprintf("real server %s: %v", host, err)
			}
		})
	}
	g.Wait()
	out := found[:0]
	for _, text := range found {
		if text != "" {
			out = append(out, text)
		}
	}
	return out
}

// LoadFile reads and validates a configuration file. The error is an [*process.ConfigError].
func LoadFile(path string) (*distconf.File, error) {
	f, err := distconf.Load(path)
	if err == nil {
		err = proxy.Check(f)
	}
	if err != nil {
		return nil, &process.ConfigError{Err: err}
	}
	return f, nil
}

// Damage returns an error if a certificate file of f can be read only in part.
func Damage(f *distconf.File) error {
	if list := proxy.DamagedFiles(f); len(list) > 0 {
		return list[0]
	}
	return nil
}

// Checker checks the file of a distributor before its start.
type Checker struct {
	// Stored implements [daemon.Checked].Stored for the file f at path.
	Stored func(path string, f *distconf.File) error
}

// Check validates a configuration file and prints one error or warning per line, like a compiler.
func (c Checker) Check(path string, stdout, stderr io.Writer) (*daemon.Checked, error) {
	var files []string // missing on this host: a configuration may be checked on a host without the certificates
	f, err := distconf.Load(path)
	if err == nil {
		err = f.Warnings.Refusal()
	}
	if err == nil {
		files, err = proxy.CheckElsewhere(f)
	}
	if err == nil {
		for _, d := range proxy.DamagedFiles(f) {
			if d.NoIssuer { // no client could verify the site
				err = d
			}
		}
	}
	if err == nil {
		var missing error
		if missing, err = web.CheckFiles(&f.HTTP); missing != nil {
			fmt.Fprintln(stderr, "warning:", missing)
		}
	}
	if err != nil {
		fmt.Fprintln(stderr, err)
		return nil, cli.Exit("", daemon.ExitUsage)
	}
	for _, w := range f.Warnings {
		fmt.Fprintln(stderr, "warning:", w)
	}
	for _, name := range files {
		fmt.Fprintf(stderr, "warning: %s is missing or unreadable on this host: the distributor does not start without it\n", name)
	}
	for _, text := range slices.Concat(badFiles(f, files...), unresolvedNames(f), socketWarnings(f), proxy.CertificateWarnings(f, time.Now())) {
		fmt.Fprintln(stderr, "warning:", text)
	}
	fmt.Fprintf(stdout, "%s: valid: %s, %s, %s\n", path, phrase.Plural(len(f.Listeners), "listener"),
		phrase.Plural(len(f.Pools), "pool"), phrase.Plural(len(f.Routes), "route"))
	return &daemon.Checked{
		Obstacles:   func(strict bool) []string { return obstacles(f, strict) },
		Stored:      func() error { return c.Stored(path, f) },
		Unsupported: func() []string { return unsupported(f) },
	}, nil
}

// Warn logs the warnings about a configuration and the files that it names.
func Warn(log *slog.Logger, f *distconf.File) {
	for _, w := range f.Warnings {
		log.Warn("configuration warning", "warning", w)
	}
	for _, text := range badFiles(f) {
		log.Warn("configuration warning", "warning", text)
	}
}

// badFiles returns a warning for each secret that other users on this host can read, and for unusable files of health checks. It omits the
// files in missing.
func badFiles(f *distconf.File, missing ...string) (out []string) {
	seen := make(map[string]bool)
	for _, path := range missing {
		seen[path] = true
	}
	check := func(what, path string, secret bool) {
		if seen[path] {
			return
		}
		seen[path] = true
		if why := process.FileProblem(path, secret); why != "" {
			out = append(out, what+": "+why)
		}
	}
	for i := range f.Pools {
		if t := f.Pools[i].TLS; t != nil {
			what := "pool " + f.Pools[i].Name + ": tls"
			check(what, t.Key, true)
			check(what, t.Cert, false)
			check(what, t.CA, false)
		}
		for _, c := range f.Pools[i].Checks {
			what := "pool " + f.Pools[i].Name + ": check"
			check(what, c.TLS.Key, true)
			check(what, c.TLS.Cert, false)
			check(what, c.TLS.CA, false)
		}
	}
	for i := range f.Listeners {
		for _, c := range f.Listeners[i].Certificates {
			check("listener "+f.Listeners[i].Name, c.Key, true)
		}
		if a := f.Listeners[i].ACME; a != nil {
			what := "listener " + f.Listeners[i].Name + ": acme"
			check(what, a.KeyFile, true)
			check(what, a.CA, false)
			if d := a.DNS; d != nil && len(d.Command) == 0 {
				check(what, d.KeyFile, true)
			} else if d != nil && process.ProgramProblem(d.Command[0]) != "" {
				out = append(out, what+": "+process.ProgramProblem(d.Command[0]))
			}
		}
	}
	for _, d := range proxy.DamagedFiles(f) {
		out = append(out, d.Error())
	}
	out = append(out, proxy.SkippedUsers(f)...)
	for _, path := range f.UserFiles() {
		check("basic_auth", path, true)
	}
	check("session_tickets", f.TicketKeyFile, true)
	return out
}
