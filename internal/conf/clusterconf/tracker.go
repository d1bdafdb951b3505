package clusterconf

import (
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/checks"
)

// Limits and defaults of trackers.
const (
	MaxTrackers       = 32
	minTrackerTime    = 10 * time.Millisecond
	maxTrackerTime    = time.Hour
	defaultTrackEvery = 2 * time.Second
	defaultTrackTime  = time.Second
	defaultTrackUser  = "nobody"
	defaultTrackStart = 15 * time.Second // longer than the default timeout of a role hook
	maxTrackCount     = 100
	maxTrackWeight    = 254 // as for priorities
)

// Tracker is a program or a check whose result determines whether this director is eligible to be active, or whether others are preferred.
type Tracker struct {
	Name    string
	Command []string      // absolute path and arguments; nil if Check is set
	Every   time.Duration // from the end of a run to the next
	Timeout time.Duration // limit for a run; after that its process group is killed, and the run counts as a failure
	User    string        // user that runs the program
	Fall    int           // consecutive failures until the tracker fails
	Rise    int           // consecutive successes until it passes again

	Check  *checks.Check  // nil if Command is set; its timing is not used
	Target netip.AddrPort // destination of Check; the port is 0 for ICMP
	Groups []string       // nil: all groups, and anycast VIPs unless Optional is set
	// Optional is set if a failure leaves this director eligible. A group then moves to the director on which the sum of Weight over the
	// failing trackers is lowest.
	Optional bool
	Weight   int // 0 unless Optional is set

	// ActiveOnly is set if it only runs while this director is active. It must then pass within StartTime.
	ActiveOnly bool
	StartTime  time.Duration
	// SelectsRole is set if a negative reply means that the host has another role, and is not a fault.
	SelectsRole bool
	// AwaitClose is set if Check, of type tcp, ends its side of the connection and waits until the program reacts.
	AwaitClose bool
}

// AppliesTo reports whether the tracker applies to a group of VIPs.
func (t *Tracker) AppliesTo(group string) bool {
	return len(t.Groups) == 0 || slices.Contains(t.Groups, group)
}

type rawTracker struct {
	Name     conf.Value          `yaml:"name"`
	Command  []conf.Value        `yaml:"command"`
	Check    conf.At[checks.Raw] `yaml:"check"`
	Address  conf.Value          `yaml:"address"`
	Groups   conf.List           `yaml:"groups"`
	Required conf.Value          `yaml:"required"`
	Weight   conf.Value          `yaml:"weight"`
	Every    conf.Value          `yaml:"every"`
	Timeout  conf.Value          `yaml:"timeout"`
	User     conf.Value          `yaml:"user"`
	Fall     conf.Value          `yaml:"fall"`
	Rise     conf.Value          `yaml:"rise"`

	ActiveOnly  conf.Value `yaml:"active_only"`
	StartTime   conf.Value `yaml:"start_time"`
	SelectsRole conf.Value `yaml:"selects_role"`
	AwaitClose  conf.Value `yaml:"await_close"`

	Empty conf.EmptyKeys `yaml:"-"`
}

// trackers reads the trackers. The groups must have been read.
func (o *Options) trackers(r *conf.Reader, list conf.At[[]conf.At[rawTracker]]) {
	if n := len(list.V); n > MaxTrackers {
		r.Errorf(list.Pos, "trackers", "%d: at most %d", n, MaxTrackers)
		return
	}
	lines := make(map[string]int)
	for i, v := range list.V {
		in, w := r.In("trackers[%d]", i), &v.V
		t := Tracker{
			Name:    name(in, w.Name, "name"),
			Every:   in.Duration(w.Every, "every", minTrackerTime, maxTrackerTime, defaultTrackEvery),
			Timeout: in.Duration(w.Timeout, "timeout", minTrackerTime, maxTrackerTime, defaultTrackTime),
			User:    in.String(w.User, defaultTrackUser),
			Fall:    int(in.Int(w.Fall, "fall", 1, maxTrackCount, 2)),
			Rise:    int(in.Int(w.Rise, "rise", 1, maxTrackCount, 2)),
		}
		t.readScope(in, w, o.Groups)
		if !in.Required(w.Name, "name", v.Pos) || t.Name == "" {
			continue
		}
		if first, twice := lines[t.Name]; twice {
			in.Errorf(w.Name.Pos, "name", "%q is already a tracker in line %d", t.Name, first)
			continue
		}
		if w.Check.Set {
			t.readCheck(in, w)
		} else {
			t.readCommand(in, w, v.Pos)
		}
		t.readMode(in, w)
		lines[t.Name] = w.Name.Pos.Line
		o.Trackers = append(o.Trackers, t)
	}
}

// readScope reads the groups that the tracker applies to, and the effect of a failure.
func (t *Tracker) readScope(r *conf.Reader, w *rawTracker, groups []string) {
	r.RejectEmpty(w.Empty, "groups")
	for _, v := range w.Groups {
		switch {
		case !slices.Contains(groups, v.Text):
			r.Errorf(v.Pos, "groups", "%q is not a group of the cluster: must be one of: %s", v.Text, strings.Join(groups, ", "))
		case slices.Contains(t.Groups, v.Text):
			r.Errorf(v.Pos, "groups", "%q is listed twice", v.Text)
		default:
			t.Groups = append(t.Groups, strings.Clone(v.Text))
		}
	}
	t.Optional = !r.Bool(w.Required, "required", true)
	if t.Optional {
		t.Weight = int(r.Int(w.Weight, "weight", 1, maxTrackWeight, 1))
	} else if w.Weight.Set {
		r.Errorf(w.Weight.Pos, "weight", "has no effect on a required tracker: add required: false, or remove it")
	}
}

// readMode reads when the tracker runs, and what its result means. The check must have been read.
func (t *Tracker) readMode(r *conf.Reader, w *rawTracker) {
	t.ActiveOnly = r.Bool(w.ActiveOnly, "active_only", false)
	t.SelectsRole = r.Bool(w.SelectsRole, "selects_role", false)
	t.AwaitClose = r.Bool(w.AwaitClose, "await_close", false)
	if t.ActiveOnly {
		t.StartTime = r.Duration(w.StartTime, "start_time", minTrackerTime, maxTrackerTime, defaultTrackStart)
	} else if w.StartTime.Set {
		r.Errorf(w.StartTime.Pos, "start_time", "has no effect on a tracker that always runs: add active_only: true, or remove it")
	}
	if t.ActiveOnly && t.SelectsRole {
		r.Errorf(w.SelectsRole.Pos, "selects_role", "cannot be combined with active_only, because the role must be known on a standby")
	}
	if t.AwaitClose && (t.Check == nil || t.Check.Kind != checks.TCP || t.Check.Steps != checks.Steps("")) {
		r.Errorf(w.AwaitClose.Pos, "await_close", "is only for a check of type tcp without send, expect or steps: remove it")
	}
}

func (t *Tracker) readCommand(r *conf.Reader, w *rawTracker, pos conf.Pos) {
	for _, a := range w.Command {
		t.Command = append(t.Command, r.String(a, ""))
	}
	switch {
	case len(t.Command) == 0:
		r.Errorf(pos, "command", "is required: the program and its arguments, such as [/etc/drover/check-uplink, eth1]; "+
			"or write a check instead, such as check: {type: tcp, port: 443}")
	case !filepath.IsAbs(t.Command[0]):
		r.Errorf(w.Command[0].Pos, "command", "%q must be an absolute path", t.Command[0])
	case t.User == "":
		r.Errorf(w.User.Pos, "user", "must name a user; the default is %s", defaultTrackUser)
	case w.Address.Set:
		r.Errorf(w.Address.Pos, "address", "is only for a check, not for a command")
	}
}

// readCheck reads a check and its destination. A check of type script becomes the command of the tracker.
func (t *Tracker) readCheck(r *conf.Reader, w *rawTracker) {
	in, raw := r.In("check"), &w.Check.V
	if len(w.Command) > 0 {
		r.Errorf(w.Command[0].Pos, "command", "cannot be combined with check: use a separate tracker for each")
	}
	if w.User.Set && raw.Type.Text != string(checks.ScriptKind) {
		r.Errorf(w.User.Pos, "user", "is only for a command")
	}
	if !rejectServerKeys(in, raw) {
		return
	}
	c, ok := checks.Read(in, raw, w.Check.Pos, checks.Kinds...)
	if !ok {
		return
	}
	var port int64
	switch {
	case c.Kind != checks.ICMP && c.Kind != checks.ScriptKind:
		in.Required(raw.Port, "port", w.Check.Pos)
		port = in.Int(raw.Port, "port", 1, 65535, 0)
	case raw.Port.Set:
		in.Errorf(raw.Port.Pos, "port", "is not supported for checks of type %s", c.Kind)
	}
	if c.Kind != checks.ScriptKind {
		t.Check, t.Target = &c, netip.AddrPortFrom(trackedAddress(r, w.Address), uint16(port))
		return
	}
	t.Command = strings.Split(c.Script.Command, "\n")
	if raw.User.Set {
		t.User = c.Script.User
	}
	if w.Address.Set {
		r.Errorf(w.Address.Pos, "address", "is not supported for checks of type script")
	}
}

// trackedAddress reads the destination of a check, which is this host by default.
func trackedAddress(r *conf.Reader, v conf.Value) netip.Addr {
	if !v.Set {
		return netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	a := r.Addr(v, "address")
	if a.IsUnspecified() || a.IsMulticast() {
		r.Errorf(v.Pos, "address", "%s is not the address of a host: omit the key to check this host", a)
	}
	return a
}

// rejectServerKeys reports the keys of a check that only apply to real servers, and returns whether there are none.
func rejectServerKeys(r *conf.Reader, raw *checks.Raw) (ok bool) {
	ok = true
	for key, v := range raw.Forbidden(checks.Trackers) {
		if key.TrackerKey != "" {
			r.Errorf(v.Pos, key.Name, "belongs to the tracker: write %s: %s next to check", key.TrackerKey, v.Text)
		} else {
			r.Errorf(v.Pos, key.Name, "is only for checks of real servers: remove it")
		}
		ok = false
	}
	return ok
}
