package notifyconf

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/internal/conf"
)

// Limits of role hooks.
const (
	MaxHooks       = 64
	MaxHookTimeout = time.Hour
	MinHookEvery   = 100 * time.Millisecond
	MaxHookEvery   = 24 * time.Hour
)

// Hook is a role hook: programs that act on the role of this director for groups of VIPs. Each program is an absolute path with its
// arguments, or nil for none.
type Hook struct {
	Name    string
	Groups  []string // nil: all groups
	User    string
	Timeout time.Duration // of one run
	Every   time.Duration // from the end of a run until it is repeated for an unchanged role; 0: never

	Active  []string
	Standby []string
	Fault   []string // replaces Standby while a required tracker or an interface fails
	Stop    []string // replaces Standby at a graceful shutdown
}

// Commands returns the commands of the hook, with their arguments.
func (h *Hook) Commands() [][]string {
	return slices.DeleteFunc([][]string{h.Active, h.Standby, h.Fault, h.Stop}, func(argv []string) bool { return len(argv) == 0 })
}

// RawHook is a role hook as written in the file.
type RawHook struct {
	Name    conf.Value `yaml:"name"`
	Groups  conf.List  `yaml:"groups"`
	User    conf.Value `yaml:"user"`
	Timeout conf.Value `yaml:"timeout"`
	Every   conf.Value `yaml:"every"`
	Script  conf.List  `yaml:"script"`
	Active  conf.List  `yaml:"active"`
	Standby conf.List  `yaml:"standby"`
	Fault   conf.List  `yaml:"fault"`
	Stop    conf.List  `yaml:"stop"`

	Empty conf.EmptyKeys `yaml:"-"`
}

// ReadHooks parses a list of role hooks, and reports errors to r. groups are the groups of the cluster; nil for a standalone director.
func ReadHooks(r *conf.Reader, list conf.At[[]conf.At[RawHook]], groups []string) []Hook {
	if n := len(list.V); n > MaxHooks {
		r.Errorf(list.Pos, "role_hooks", "%d hooks exceed the limit of %d", n, MaxHooks)
		return nil
	}
	var out []Hook
	lines := make(map[string]int)
	for i := range list.V {
		raw, in := &list.V[i].V, r.In("role_hooks[%d]", i)
		h := readHook(in, raw, list.V[i].Pos)
		in.RejectEmpty(raw.Empty, "groups")
		h.Groups = hookGroups(in, raw.Groups, groups)
		pos := cmp.Or(raw.Name.Pos, list.V[i].Pos)
		if line, duplicate := lines[h.Name]; duplicate {
			in.Errorf(pos, "name", "%q is already used in line %d: each hook needs a unique name", h.Name, line)
			continue
		}
		lines[h.Name] = pos.Line
		out = append(out, h)
	}
	return out
}

func readHook(r *conf.Reader, raw *RawHook, pos conf.Pos) Hook {
	h := Hook{
		Name:    strings.Clone(r.String(raw.Name, "hook")),
		User:    DefaultUser,
		Timeout: r.Duration(raw.Timeout, "timeout", MinTimeout, MaxHookTimeout, DefaultTimeout),
		Every:   r.Duration(raw.Every, "every", MinHookEvery, MaxHookEvery, 0),
		Active:  command(r, raw.Active, "active"),
		Standby: command(r, raw.Standby, "standby"),
		Fault:   command(r, raw.Fault, "fault"),
		Stop:    command(r, raw.Stop, "stop"),
	}
	if !validName(h.Name) {
		r.Errorf(raw.Name.Pos, "name", "%q must be 1 to 63 of a-z, 0-9 and -, not beginning or ending with -", h.Name)
	}
	if raw.User.Set {
		h.User = text(r, raw.User, "user", raw.User.Pos)
	}
	script := command(r, raw.Script, "script")
	if script != nil && h.Active != nil && h.Standby != nil {
		r.Errorf(raw.Script[0].Pos, "script", "would never run, because active and standby have their own programs: remove it")
	}
	if h.Active == nil {
		h.Active = script
	}
	if h.Standby == nil {
		h.Standby = script
	}
	if len(h.Commands()) == 0 {
		r.Errorf(pos, "", "has no program: must have at least one of: script, active, standby, fault, stop")
	}
	return h
}

func hookGroups(r *conf.Reader, list conf.List, known []string) []string {
	var out []string
	for _, v := range list {
		switch {
		case known == nil:
			r.Errorf(v.Pos, "groups", "requires cluster: a standalone director has one role for all VIPs")
		case !slices.Contains(known, v.Text):
			r.Errorf(v.Pos, "groups", "%q is not a group of the cluster: must be one of: %s", v.Text, strings.Join(known, ", "))
		case slices.Contains(out, v.Text):
			r.Errorf(v.Pos, "groups", "%q is listed twice", v.Text)
		default:
			out = append(out, strings.Clone(v.Text))
		}
	}
	return out
}

// command parses a program with its arguments; it returns nil for an empty list.
func command(r *conf.Reader, list conf.List, field string) []string {
	if len(list) == 0 {
		return nil
	}
	var argv []string
	n := 0
	for _, a := range list {
		n += len(a.Text)
		if strings.Contains(a.Text, "\x00") {
			r.Errorf(a.Pos, field, "%q has a zero byte", a.Text)
		}
		argv = append(argv, strings.Clone(a.Text))
	}
	switch {
	case !r.Program(list, field):
	case !filepath.IsAbs(argv[0]):
		r.Errorf(list[0].Pos, field, "%q is not an absolute path", argv[0])
	case n > maxText:
		r.Errorf(list[0].Pos, field, "%d bytes are too long: must be at most %d", n, maxText)
	}
	return argv
}
