package splice

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/internal/directreturn"
	"github.com/drover-lb/drover/internal/problem"
)

const (
	// A first reply is late without an acknowledgement after lateLimit, and lost after lossLimit.
	lateLimit, lossLimit = time.Second, 3 * time.Second
	// provenBurst is how many connections may await their first acknowledgement on a path that has worked, in addition to its credit.
	provenBurst = 8
	// lostPause is the time until a path whose replies were lost gets one connection. It doubles up to three times: each trial may hang.
	lostPause = time.Minute
	// pathLifetime is how long the evidence of an unused path is kept.
	pathLifetime = 30 * time.Minute
)

// pathKey identifies the replies that routers and filters probably treat alike.
type pathKey struct {
	vip, gateway netip.Addr
	link         int
	private      bool // a gateway may route private networks, and translate or filter all others
}

func pathOf(s *splicing, r route) pathKey {
	return pathKey{s.Client.to().Addr(), r.gateway, r.link, s.Client.from().Addr().IsPrivate()}
}

// path has the evidence that replies reach their clients. It limits the connections that would hang if they did not.
type path struct {
	waiting []*flow[translation] // for their first acknowledgement; oldest first
	proven  bool                 // the latest result is an acknowledgement
	credit  int                  // acknowledged connections, halved every second
	lost    int                  // consecutive connections
	example splicing             // the latest offer

	halved, failed, used time.Time
}

// obstacle returns why the path takes no further connection now.
func (p *path) obstacle(now time.Time) directreturn.Reason {
	n := len(p.waiting)
	switch {
	case p.lost >= failureLimit:
		if n > 0 || now.Sub(p.failed) < lostPause<<min(p.lost-failureLimit, 3) {
			return directreturn.RepliesLost
		}
	case n+p.lost < failureLimit:
	case !p.proven, n >= provenBurst+p.credit, now.Sub(p.waiting[failureLimit-1].added) > lateLimit:
		return directreturn.Unproven
	}
	return directreturn.None
}

// review collects the results of the waiting connections.
func (t *translator) review(p *path, now time.Time) {
	if seconds := now.Sub(p.halved) / time.Second; seconds > 0 {
		p.credit, p.halved = p.credit>>seconds, now
	}
	before, waiting := p.lost, p.waiting[:0]
	for _, f := range p.waiting {
		t.refresh(f)
		if f.Sent == 0 || f.role.replied.IsZero() {
			f.role.replied = now
		}
		switch waited := now.Sub(f.role.replied); {
		case f.Delivered > 0: // the clients of earlier connections are silent for their own reasons
			p.proven, p.credit, p.lost, waiting = true, p.credit+1, 0, waiting[:0]
		case waited >= lossLimit:
			if p.lost < failureLimit || f.added.After(p.failed) { // only a trial extends the pause
				p.lost++
			}
			p.proven, p.failed = false, now
		case f.Reset != 0 && waited < lateLimit, f.Sent == 0 && (f.State >= ended || now.Sub(f.added) > startLimit): // no evidence
		default:
			waiting = append(waiting, f)
		}
	}
	p.waiting = waiting
	if before < failureLimit && p.lost >= failureLimit {
		t.log.Warn("clients do not acknowledge direct replies; distributors relay the connections on this path",
			"vip", p.example.Client.to().Addr(), "client", p.example.Client.from().Addr(), "retry", lostPause)
	}
}

// admit returns the path of an offered connection, and why it must be relayed.
func (t *translator) admit(s *splicing, r route, now time.Time) (*path, directreturn.Reason) {
	key := pathOf(s, r)
	if t.paths[key] == nil {
		t.paths[key] = new(path)
	}
	p := t.paths[key]
	p.example, p.used = *s, now
	if p.obstacle(now) != directreturn.None {
		t.review(p, now)
	}
	return p, p.obstacle(now)
}

func (t *translator) reviewPaths(now time.Time) {
	for key, p := range t.paths {
		t.review(p, now)
		if now.Sub(p.used) > pathLifetime {
			delete(t.paths, key)
		}
	}
}

// problems describes the paths that lose replies, as long as the routes lead there.
func (t *translator) problems(node string) (out []problem.Problem) {
	for key, p := range t.paths {
		if p.lost < failureLimit || t.network == nil || pathOf(&p.example, t.network.replyRoute(&p.example)) != key {
			continue
		}
		via := "in its own network"
		if key.gateway.IsValid() {
			via = "behind " + key.gateway.String()
		}
		out = append(out, problem.RepliesLost.New(problem.Details{
			VIP:  key.vip.String(),
			Text: fmt.Sprintf("the replies of %s from VIP %s do not reach clients %s, so their connections are relayed", node, key.vip, via),
			Fix:  "allow the VIP as a source address on that path, without NAT, or set return: relay",
		}))
	}
	slices.SortFunc(out, func(a, b problem.Problem) int { return strings.Compare(a.Text, b.Text) })
	return slices.Compact(out)
}
