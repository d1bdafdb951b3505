package spec

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/drover-lb/drover/internal/conf"
)

// Actions at the end of a drain: the values of `then`.
const (
	DrainKeep   = "keep"   // the server stays in the table with weight 0, and remaining connections continue
	DrainRemove = "remove" // the server is removed from the table, and remaining connections are closed
)

// MaxDrain is the maximum deadline of a drain.
const MaxDrain = 7 * 24 * time.Hour

// DefaultSettle is how long a drain waits for inactive connections after the last active one: long enough for the rest of a response to a
// client that has closed its side, and for packets that are lost twice and retransmitted after 1 and 2 s (RFC 6298).
const DefaultSettle = 5 * time.Second

// MaxSettle is the maximum of this time.
const MaxSettle = time.Hour

// DrainPolicy configures how a drain ends.
type DrainPolicy struct {
	Deadline time.Duration // 0 .. MaxDrain; 0 (default) waits for the last connection
	Remove   bool          // then: remove; default keep
	// Settle is how long a drain waits for inactive connections after the last active one, 1 s .. MaxSettle; 0 means DefaultSettle.
	Settle time.Duration
}

// Then returns [DrainRemove] or [DrainKeep].
func (p DrainPolicy) Then() string {
	if p.Remove {
		return DrainRemove
	}
	return DrainKeep
}

// Drain is the request to drain a real server. The configured weight is kept for later.
type Drain struct {
	On bool
	// ByAgent is set if only the agent of the server has requested the drain. Files cannot contain it.
	ByAgent bool
	// Self is set if the host of the server has requested the drain with a command, so that it may also end it.
	Self bool
	// Since is when the drain was requested, in whole seconds of UTC; if zero, it starts when a director first sees it. With this time, a
	// director that learns of the drain late uses the same deadline.
	Since time.Time
	DrainPolicy
}

// rawDrain is a drain in a file, of a service or of a real server. The short form is a boolean that enables it for a real server.
type rawDrain struct {
	On       conf.Value `yaml:"-"`
	Since    conf.Value `yaml:"since"`
	Deadline conf.Value `yaml:"deadline"`
	Then     conf.Value `yaml:"then"`
	Settle   conf.Value `yaml:"settle"`
	Self     conf.Value `yaml:"self"`
}

// readPolicy reads the options of a policy, with def as the default.
func readPolicy(r *conf.Reader, raw *rawDrain, def DrainPolicy) DrainPolicy {
	p := DrainPolicy{
		Deadline: r.Duration(raw.Deadline, "deadline", 0, MaxDrain, def.Deadline),
		Remove:   conf.OneOf(r, raw.Then, "then", def.Then(), DrainKeep, DrainRemove) == DrainRemove,
		Settle:   r.Duration(raw.Settle, "settle", time.Second, MaxSettle, def.Settle),
	}
	if p.Settle == DefaultSettle {
		p.Settle = 0
	}
	return p
}

// drain reads the drain policy of the service.
func (s *serviceReader) drain() {
	raw, r := &s.raw.Drain, s.r.In("drain")
	if raw.V.On.Set {
		r.Errorf(raw.V.On.Pos, "", "configures how drains of the service end, such as {deadline: 1m, then: remove}; to drain a real server, set drain there")
	}
	if raw.V.Since.Set {
		r.Errorf(raw.V.Since.Pos, "since", "is only allowed for a real server: a service as a whole is not drained")
	}
	if raw.V.Self.Set {
		r.Errorf(raw.V.Self.Pos, "self", "is only allowed for a real server: a service as a whole is not drained")
	}
	s.svc.Drain = readPolicy(r, &raw.V, DrainPolicy{})
}

// readDrain reads whether a real server is drained; def is the policy of its service.
func readDrain(r *conf.Reader, v conf.At[rawDrain], def DrainPolicy) (d Drain) {
	if !v.Set {
		return d
	}
	if v.V.On.Set {
		if !r.Bool(v.V.On, "drain", false) {
			return d
		}
	}
	r = r.In("drain")
	d.On, d.DrainPolicy = true, readPolicy(r, &v.V, def)
	d.Self = r.Bool(v.V.Self, "self", false)
	if v.V.Since.Set {
		t, err := time.Parse(time.RFC3339, v.V.Since.Text)
		if err != nil {
			r.Errorf(v.V.Since.Pos, "since", "%q is not a time such as 2026-01-31T12:00:00Z (RFC 3339)", v.V.Since.Text)
		}
		d.Since = t.UTC().Truncate(time.Second)
	}
	return d
}

// fields returns the options that differ from def, as elements of a mapping on one line.
func (p DrainPolicy) fields(def DrainPolicy) (out []string) {
	if p.Deadline != def.Deadline {
		out = append(out, "deadline: "+conf.FormatDuration(p.Deadline))
	}
	if p.Remove != def.Remove {
		out = append(out, "then: "+p.Then())
	}
	if p.Settle != def.Settle {
		out = append(out, "settle: "+conf.FormatDuration(cmp.Or(p.Settle, DefaultSettle)))
	}
	return out
}

// text formats a drain for readDrain.
func (d *Drain) text(def DrainPolicy) string {
	var out []string
	if !d.Since.IsZero() {
		out = append(out, fmt.Sprintf("since: %q", d.Since.UTC().Format(time.RFC3339)))
	}
	if d.Self {
		out = append(out, "self: true")
	}
	if out = append(out, d.fields(def)...); out == nil {
		return "true"
	}
	return "{" + strings.Join(out, ", ") + "}"
}

// InForce returns the effective weight of the real server: 0 while it is drained.
func (d *RealServer) InForce() uint32 {
	if d.Drain.On {
		return 0
	}
	return d.Weight
}
