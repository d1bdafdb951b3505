package server

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/spec/loss"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/distributor/proxy"
	"github.com/drover-lb/drover/distributor/server/configcheck"
	"github.com/drover-lb/drover/internal/certfile"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// servePreview reports to a director whether this distributor would accept a specification. It changes nothing.
func (s *site) servePreview(ctx context.Context, from string, q gossip.Preview) (gossip.Previewed, error) {
	own, running, err := s.filesFor(ctx, from)
	if err != nil {
		return gossip.Previewed{}, err
	}
	check := func(content string) (*distconf.File, error) {
		f, err := s.parseShared(own, content)
		if err == nil {
			err = configcheck.Damage(own.With(f))
		}
		if err == nil {
			err = configcheck.NewAddresses(running, own.With(f))
		}
		return f, err
	}
	out := gossip.Previewed{Follows: own.Replicated}
	if !out.Follows {
		return out, nil
	}
	if next, err := check(q.Next.Distribution); err != nil {
		public := []error{fs.ErrNotExist, fs.ErrPermission, unix.EADDRINUSE, unix.EADDRNOTAVAIL}
		out.Error, out.Private = err.Error(), !slices.ContainsFunc(public, func(e error) bool { return errors.Is(err, e) })
		_, err = check(q.Present.Distribution)
		out.RejectsPresent = err != nil
	} else {
		out.Uncovered = s.uncovered(running, own.With(next))
	}
	return out, nil
}

// uncovered returns [gossip.Previewed.Uncovered]. A name for which next orders a certificate counts as covered.
func (s *site) uncovered(running, next *distconf.File) map[string][]string {
	names := make(map[*distconf.Listener][]string)
	served := s.proxy.Certificates() // their files may have been deleted already
	for i := range running.Listeners {
		for _, c := range served {
			if l := &running.Listeners[i]; c.Listener == l.Name {
				names[l] = append(names[l], c.Names...)
			}
		}
	}
	for i := range next.Listeners {
		l := &next.Listeners[i]
		for _, files := range l.Certificates {
			if pair, err := certfile.KeyPair(files.Cert, files.Key); certfile.IgnoreDamage(err) == nil {
				names[l] = append(names[l], certfile.Names(pair.Leaf)...)
			}
		}
		if l.ACME != nil {
			names[l] = append(names[l], l.ACME.Names...)
		}
	}
	return loss.Certificates(running, next, func(l *distconf.Listener) (out []string) {
		for _, name := range names[l] {
			out = append(out, strings.ToLower(name))
		}
		return out
	})
}

// filesFor returns this distributor's own file and the configuration in force, if a director has sent the request.
func (s *site) filesFor(ctx context.Context, from string) (_, _ *distconf.File, _ error) {
	var own, running *distconf.File
	if err := s.do(ctx, func() { own, running = s.own, s.reporter.view.Load().file }); err != nil {
		return nil, nil, err
	}
	if !s.member.isDirector(own, from) {
		return nil, nil, errors.New("only directors may request a preview or the counts of clients")
	}
	return own, running, nil
}

// parseShared parses the distributors' part of a specification, and reads the files that it names.
func (s *site) parseShared(own *distconf.File, content string) (f *distconf.File, err error) {
	f = new(distconf.File)
	if content != "" {
		f, err = distconf.ParseShared(s.Config, []byte(content))
		if err != nil {
			return nil, err
		}
	}
	return f, proxy.Check(own.With(f))
}
