package proxy

import (
	"bytes"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/drover-lb/drover/distributor/internal/secretfile"
	"github.com/drover-lb/drover/distributor/passwords"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// files are the files that a configuration names. They can change without a reload.
type files struct { // by path
	users  map[string]*followed[*passwords.Users]
	listed map[*distconf.BasicAuth]*passwords.Users // users in the configuration itself
	tls    *siteTLS                                 // set by newSite
	pages  map[string]*followed[string]             // error pages
}

// readFiles reads all files. It returns an error for the first invalid one.
func readFiles(f *distconf.File) (*files, error) {
	out := &files{
		users: map[string]*followed[*passwords.Users]{}, listed: map[*distconf.BasicAuth]*passwords.Users{},
		pages: map[string]*followed[string]{},
	}
	for _, path := range f.UserFiles() {
		if err := followUsers(out.users, path); err != nil {
			return nil, fmt.Errorf("basic_auth: %w", err)
		}
	}
	for _, b := range f.ListedUsers() {
		u, err := passwords.Parse([]byte(b.Users))
		if err != nil {
			return nil, fmt.Errorf("basic_auth: users: %w", err)
		}
		out.listed[b] = u
	}
	secret := secretfile.Of(f)
	for _, path := range f.PageFiles() {
		if err := followPage(out.pages, path, secret); err != nil {
			return nil, fmt.Errorf("error_pages: %w", err)
		}
	}
	return out, nil
}

// followUsers adds a password file to all. A file with invalid lines is accepted if it has a valid user.
func followUsers(all map[string]*followed[*passwords.Users], path string) error {
	err := follow(all, path, passwords.Parse)
	x := all[path]
	x.salvage = func(_, valid *passwords.Users) (*passwords.Users, string) {
		if valid == nil || valid.Len() == 0 {
			return new(passwords.Users), "a password file admits nobody"
		}
		return valid, "the invalid lines of a password file are skipped"
	}
	if valid := *x.value.Load(); err != nil && valid != nil && valid.Len() > 0 {
		x.applyInvalid(valid, err)
		return nil
	}
	return err
}

// SkippedUsers describes the first invalid line of each password file that is used nevertheless.
func SkippedUsers(f *distconf.File) (out []string) {
	all := map[string]*followed[*passwords.Users]{}
	for _, path := range f.UserFiles() {
		if followUsers(all, path) == nil {
			out = all[path].appendFailure(out)
		}
	}
	return out
}

// usersOf returns the users that a route or listener accepts.
func (f *files) usersOf(b *distconf.BasicAuth) *passwords.Users {
	if b.Users != "" {
		return f.listed[b]
	}
	return *f.users[b.UsersFile].value.Load()
}

// parsePage returns the body of an error page. Error files of HAProxy also contain the response header, which is removed.
func parsePage(b []byte) (string, error) {
	if bytes.HasPrefix(b, []byte("HTTP/1.")) {
		for _, end := range []string{"\r\n\r\n", "\n\n"} {
			if _, body, ok := bytes.Cut(b, []byte(end)); ok {
				return string(body), nil
			}
		}
	}
	return string(b), nil
}

// reread reads all changed files again.
func (f *files) reread(log *slog.Logger) {
	for _, x := range f.users {
		x.reread(log)
	}
	for _, x := range f.pages {
		x.reread(log)
	}
}

// ReadChangedFiles reads certificates, password files, CA certificates and error pages again if they have changed.
func (p *Proxy) ReadChangedFiles() {
	s := p.current()
	s.files.reread(p.log)
	if s.files.tls.reread(p.log) {
		for _, w := range p.workers {
			w.Do(func() { w.readmitClients(false) })
		}
	}
}

// FileWarnings describes the changed files that are not in effect, and the problems of revocation lists. It must not run concurrently with
// [Proxy.ReadChangedFiles].
func (p *Proxy) FileWarnings(now time.Time) (out, lists []string) {
	f := p.current().files
	for _, x := range f.users {
		out = x.appendFailure(out)
	}
	for _, x := range f.pages {
		out = x.appendFailure(out)
	}
	for _, x := range f.tls.clientCAs {
		out, lists = x.appendFailure(out), append(lists, (*x.value.Load()).revocations.Warnings(now)...)
	}
	for _, s := range f.tls.served {
		if s != nil {
			for _, x := range s.pairs {
				out = x.appendFailure(out)
			}
		}
	}
	for _, u := range f.tls.pools {
		if u != nil {
			out = u.pair.appendFailure(u.roots.appendFailure(out))
		}
	}
	slices.Sort(out)
	slices.Sort(lists)
	return slices.Compact(out), slices.Compact(lists)
}
