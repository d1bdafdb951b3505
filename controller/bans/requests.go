package bans

import (
	"cmp"
	"context"
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/iprange"
	"github.com/drover-lb/drover/internal/phrase"
)

// The widest prefixes that need no force.
const widest4, widest6 = 8, 16

var listName = regexp.MustCompile(`^[A-Za-z0-9][\w.-]{0,62}$`)

// Caller is who changes or reads the bans.
type Caller struct {
	Text string       // for people
	User *access.User // nil for the socket
}

func (c Caller) name() string {
	if c.User == nil {
		return ""
	}
	return c.User.Name
}

func (c Caller) has(role access.Role) bool { return c.User != nil && c.User.Role == role }

// controls reports whether the caller may lift or replace a ban.
func (c Caller) controls(r *record) bool { return !c.has(access.Banner) || r.User == c.User.Name }

func invalid(format string, args ...any) error {
	return admin.WithNotMade(admin.Refuse(http.StatusBadRequest, format, args...))
}

func parsePrefixes(texts []string) (out []netip.Prefix, err error) {
	for i, text := range texts {
		prefixes, err := iprange.Parse(text)
		if err != nil {
			return nil, invalid("prefix %d: %v", i+1, err)
		}
		out = append(out, prefixes...)
		if len(out) > api.MaxBannedPrefixes {
			return nil, invalid("the request exceeds the limit of %d prefixes: use wider ones", api.MaxBannedPrefixes)
		}
	}
	return out, nil
}

// Ban bans prefixes, or replaces a block list.
func (s *Service) Ban(ctx context.Context, by Caller, q *api.BanRequest) (*api.BansChanged, error) {
	r, notes, err := s.recordOf(by, q, time.Now())
	if err != nil {
		return nil, err
	}
	if err := s.o.Supported(q.Force); err != nil {
		return nil, admin.WithNotMade(admin.Refuse(http.StatusUnprocessableEntity, "%v", err))
	}
	out := new(api.BansChanged)
	late, err := s.commit(ctx, func(x *set) (*delta, error) {
		d, err := planBan(x, r, by, s.o.Store.origin)
		if err == nil {
			out.Changed = countPrefixes(d.Add)
		}
		return d, err
	})
	if err != nil {
		return nil, err
	}
	out.Notes = append(notes, late...)
	if out.Changed > 0 {
		duration := ""
		if q.Seconds > 0 {
			duration = " for " + r.Until.Sub(r.Since).String()
		}
		s.events.add(by.Text+" has banned "+describe(r.List, r.Prefixes, r.Service)+duration, time.Now())
	}
	return out, nil
}

// recordOf validates a request, and returns it as one record without an ID.
func (s *Service) recordOf(by Caller, q *api.BanRequest, now time.Time) (r *record, notes []string, err error) {
	switch {
	case q.Force && by.has(access.Banner):
		return nil, nil, routes.Forbid(by.User, "use --force")
	case q.List != "" && !listName.MatchString(q.List):
		return nil, nil, invalid("list %.100q must be 1 to 63 ASCII letters, digits, dots, hyphens and underscores", q.List)
	case len(q.Reason) > api.MaxBanReason || strings.ContainsFunc(q.Reason, unicode.IsControl):
		return nil, nil, invalid("the reason must be one line of at most %d bytes", api.MaxBanReason)
	case q.Seconds < 0 || q.Seconds > int64(api.MaxBanDuration.Seconds()):
		return nil, nil, invalid("a duration of %d s is out of range: must be between 1 s and 10 years; omit it for no limit", q.Seconds)
	}
	r = &record{List: q.List, Reason: q.Reason, By: by.Text, User: by.name(), Since: now.UTC().Round(0)}
	if q.Seconds > 0 {
		r.Until = r.Since.Add(time.Duration(q.Seconds) * time.Second)
	}
	r.Service, r.Endpoint, err = s.service(q.Service)
	if err != nil {
		return nil, nil, err
	}
	r.Prefixes, err = parsePrefixes(q.Prefixes)
	if err != nil {
		return nil, nil, err
	}
	if r.List != "" {
		r.Prefixes, notes = withoutPrivate(r.Prefixes, q.Force)
		slices.SortFunc(r.Prefixes, netip.Prefix.Compare)
	}
	if len(r.Prefixes) == 0 {
		return nil, nil, invalid("there is nothing to ban: expected at least one prefix, and for a list a public one")
	}
	if i := slices.IndexFunc(r.Prefixes, isWide); i >= 0 && !q.Force {
		return nil, nil, invalid("%s is wider than /%d, or IPv6 /%d: if you mean to ban that many clients, use --force", r.Prefixes[i], widest4,
			widest6)
	}
	exempt := iprange.Set(s.o.Specification().NeverBan, nil)
	if i := slices.IndexFunc(r.Prefixes, exempt.OverlapsPrefix); i >= 0 {
		notes = append(notes, "never_ban of the specification exempts clients in "+iprange.Text(r.Prefixes[i]))
	}
	return r, notes, nil
}

func isWide(p netip.Prefix) bool { return p.Bits() < widest4 || (p.Addr().Is6() && p.Bits() < widest6) }

// withoutPrivate removes the ranges that published lists contain because they are not routed on the internet. A site's own clients and
// servers are there. Without force, a wide prefix stays whole, because its parts could pass the limit on the width.
func withoutPrivate(list []netip.Prefix, force bool) (public []netip.Prefix, notes []string) {
	private := iprange.Set(iprange.NotPublic, nil)
	var skipped []string
	for _, p := range list {
		switch {
		case private.ContainsPrefix(p):
			skipped = append(skipped, iprange.Text(p))
		case private.OverlapsPrefix(p) && (force || !isWide(p)):
			public = append(public, iprange.Subtract([]netip.Prefix{p}, iprange.NotPublic)...)
			skipped = append(skipped, "a part of "+p.String())
		default:
			public = append(public, p)
		}
	}
	if skipped != nil {
		notes = []string{"skipped " + phrase.Plural(len(skipped), "private or reserved range") + ": " + phrase.List(skipped, 8)}
	}
	return public, notes
}

// service returns the name and the endpoint of the service that a text identifies; "" for "".
func (s *Service) service(text string) (name, endpoint string, err error) {
	if text == "" {
		return "", "", nil
	}
	svc, err := edit.Ref{Name: text}.Find(s.o.Specification())
	switch {
	case err != nil:
		err = admin.Refuse(http.StatusNotFound, "service %.200q does not exist: drover service list shows them", text)
		return "", "", admin.WithNotMade(err)
	case !svc.VIP().IsValid():
		return "", "", invalid("service %q has only an fwmark, whose packets are unknown: ban without --service", svc.Name)
	}
	return svc.Name, svc.Endpoint(), nil
}

func countPrefixes(records []*record) (n int) {
	for _, r := range records {
		n += len(r.Prefixes)
	}
	return n
}

// planBan returns the change for a request. A list replaces its predecessor. A single ban only replaces one of the same user, service and
// reason, and only to extend it: each of the others ends or is lifted by itself.
func planBan(s *set, q *record, by Caller, origin string) (*delta, error) {
	d, wanted := new(delta), make(map[netip.Prefix]bool)
	add := func(prefixes []netip.Prefix) {
		r := *q
		r.id, r.Prefixes = id{origin, s.seen[origin] + uint64(len(d.Add)) + 1}, prefixes
		d.Add = append(d.Add, &r)
	}
	if q.List == "" {
		for _, p := range q.Prefixes {
			wanted[p] = true
		}
	}
	prefixes, singles := 0, 0
	for r := range s.inForce() {
		_, named := wanted[r.Prefixes[0]]
		repeated := named && [...]string{r.List, r.User, r.Service, r.Reason} == [...]string{"", q.User, q.Service, q.Reason}
		sameList := q.List != "" && r.List == q.List
		switch {
		case sameList && !by.controls(r):
			return nil, routes.Forbid(by.User, "replace the list %s, which is from %s", r.List, r.By)
		case repeated && r.outlasts(q):
			wanted[r.Prefixes[0]] = false
		case repeated || sameList:
			d.Drop = append(d.Drop, r.id)
			continue
		}
		prefixes += len(r.Prefixes)
		if r.List == "" {
			singles++
		}
	}
	if q.List != "" {
		add(q.Prefixes)
	}
	for _, p := range q.Prefixes {
		if wanted[p] {
			add([]netip.Prefix{p})
			wanted[p], singles = false, singles+1
		}
	}
	if n := prefixes + countPrefixes(d.Add); n > api.MaxBannedPrefixes {
		return nil, invalid("%d banned prefixes would exceed the limit of %d: remove a list, or use wider prefixes", n, api.MaxBannedPrefixes)
	}
	if singles > api.MaxSingleBans {
		return nil, invalid("%d single bans would exceed the limit of %d: lift some, or use a list", singles, api.MaxSingleBans)
	}
	return d, nil
}

// Unban lifts the bans within some prefixes, or removes a block list.
func (s *Service) Unban(ctx context.Context, by Caller, q *api.UnbanRequest) (*api.BansChanged, error) {
	prefixes, err := parsePrefixes(q.Prefixes)
	if err != nil {
		return nil, err
	}
	if (len(prefixes) == 0) == (q.List == "") {
		return nil, invalid("expected either prefixes, or the name of a list")
	}
	service, endpoint, _ := s.service(q.Service)
	service = cmp.Or(service, q.Service) // a ban outlasts its service
	within := iprange.Set(prefixes, nil)
	selected := func(r *record) bool {
		named := r.List == q.List && (q.List != "" || within.ContainsPrefix(r.Prefixes[0]))
		ofService := service == "" || r.isFor(service, endpoint)
		return named && ofService && cmp.Or(q.Reason, r.Reason) == r.Reason
	}
	out := new(api.BansChanged)
	out.Notes, err = s.commit(ctx, func(x *set) (*delta, error) {
		d := new(delta)
		var foreign *record
		for r := range x.inForce() {
			switch {
			case !selected(r):
			case by.controls(r):
				d.Drop, out.Changed = append(d.Drop, r.id), out.Changed+len(r.Prefixes)
			default:
				foreign = r
			}
		}
		if foreign != nil && d.empty() {
			return nil, routes.Forbid(by.User, "lift the bans of others")
		}
		return d, nil
	})
	if err != nil {
		return nil, err
	}
	s.o.Store.read(func(x *set) {
		out.Remaining = overlapping(x, within.OverlapsPrefix, func(r *record) bool {
			applies := service == "" || r.Service == "" || r.isFor(service, endpoint)
			return by.controls(r) && applies
		})
	})
	if out.Changed > 0 {
		s.events.add(by.Text+" has lifted the ban of "+describe(q.List, prefixes, service), time.Now())
	}
	return out, nil
}

// List returns the bans that a caller may see, the newest first.
func (s *Service) List(by Caller) []api.Ban {
	out := []api.Ban{}
	s.o.Store.read(func(x *set) {
		for r := range x.inForce() {
			if by.controls(r) {
				out = append(out, r.ban())
			}
		}
	})
	if by.has(access.Viewer) {
		for i := range out {
			b := &out[i]
			b.Reason = ""
			if b.List == "" {
				b.Prefix = iprange.Widen(b.Prefix)
			}
		}
	}
	slices.SortStableFunc(out, func(a, b api.Ban) int { return b.Since.Compare(a.Since) })
	return out
}

// Covering is [Store.Covering].
func (s *Service) Covering(a netip.Addr) []api.Ban { return s.o.Store.Covering(a) }
