package spec

import (
	"fmt"
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/checks"
)

// Users is a list of user names, separated by spaces.
type Users string

// List returns the names.
func (u Users) List() []string { return strings.Fields(string(u)) }

// AnyUser reports whether the specification can run programs as root on this director.
func (o *Options) AnyUser() bool { return o.Scripts && o.ScriptUsers == "" && o.ScriptCommands == "" }

// AnyUserWarning describes the risk of [Options.AnyUser], and how to eliminate it.
const AnyUserWarning = "anyone with permission to change the specification can run programs as root on this director: " +
	"list the users as which checks may run, such as script_users: [nobody]"

// rejectScripts returns why this director does not run the programs of the service's checks; "" if it does. With a list of commands, it
// accepts every service, and [Options.Permit] decides about each check.
func (o *Options) rejectScripts(s *Service) string {
	if o.ScriptCommands != "" {
		return ""
	}
	for i := range s.Checks {
		c := &s.Checks[i]
		if c.Kind != checks.ScriptKind {
			continue
		}
		if !o.Scripts {
			return noScripts
		}
		if allowed := o.ScriptUsers.List(); len(allowed) > 0 && !slices.Contains(allowed, c.Script.User) {
			return fmt.Sprintf("user: %q may not run programs on this director: its own file allows %s (director: script_users)", c.Script.User, strings.Join(allowed, ", "))
		}
	}
	return ""
}

// scripts reads whether checks may run programs, and as which users.
func (rd *reader) scripts(d *rawDirector, r *conf.Reader) {
	o := &rd.file.Director
	o.ScriptCommands = readCommands(r, d.ScriptCommands)
	o.Scripts = r.Bool(d.Scripts, "scripts", o.ScriptCommands != "")
	if !d.ScriptUsers.Set && r.RejectEmpty(d.Empty, "script_users") {
		o.ScriptCommands = noCommands
	}
	if !d.ScriptUsers.Set {
		if o.AnyUser() {
			rd.warn(d.Scripts.Pos, "director: scripts", "%s", AnyUserWarning)
		}
		return
	}
	if len(d.ScriptUsers.V) == 0 {
		r.Errorf(d.ScriptUsers.Pos, "script_users", "is empty: write scripts: false if checks must not run programs")
	}
	var names []string
	for _, v := range d.ScriptUsers.V {
		if len(strings.Fields(v.Text)) != 1 || strings.TrimSpace(v.Text) != v.Text {
			r.Errorf(v.Pos, "script_users", "%q is not a valid user name", v.Text)
			continue
		}
		names = append(names, v.Text)
	}
	if o.ScriptUsers = Users(strings.Join(names, " ")); !o.Scripts {
		rd.warn(d.ScriptUsers.Pos, "director: script_users", "has no effect without scripts: true")
	}
}
