package doctor

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/quoting"
)

// invalidFiles reports the first error in each file.
func invalidFiles(f *Facts) (out []Finding) {
	for _, d := range f.Daemons {
		if d.Invalid == nil {
			continue
		}
		what := d.Invalid.Error()
		var all conf.Errors
		if errors.As(d.Invalid, &all) && len(all) > 0 {
			what = all[0].Error()
			if len(all) > 1 {
				what += fmt.Sprintf(" (and %d more)", len(all)-1)
			}
		}
		out = append(out, Finding{What: what, Breaks: d.Program() + " does not start with this file, or ignores it while running, and the doctor does not check this role",
			Command: "${EDITOR:-vi} " + quoting.Shell(d.File) + "; " + d.Program() + " --check"})
	}
	return out
}

func fileModes(f *Facts) (out []Finding) {
	for _, x := range f.Files {
		if more := x.Mode.Perm() &^ x.Most; more != 0 {
			out = append(out, Finding{What: fmt.Sprintf("%s, %s, has mode %04o", x.Path, x.Is, x.Mode.Perm()), Breaks: x.Harm, repair: setMode{x.Path, x.Mode.Perm() & x.Most}})
		}
	}
	return out
}

// scriptUsersID identifies the findings and the advice about the programs that checks may run.
const scriptUsersID = "script-users"

func scriptUsers(f *Facts) []Finding {
	if f.Director == nil || !f.Director.Director.AnyUser() {
		return nil
	}
	return unlistedCommands(f)
}

// Advice returns recommendations for a host. Unlike the findings of [Examine], they are not problems.
func Advice(f *Facts) []Finding {
	switch {
	case len(f.reported) > 0 && !slices.Contains(f.reported, Director):
		return nil
	case len(scriptUsers(f)) > 0: // a finding names the commands
		return append(sharedVIPs(f), openPorts(f)...)
	}
	return slices.Concat(unlistedCommands(f), sharedVIPs(f), openPorts(f))
}

// unlistedCommands reports a director that permits scripts without a list of commands.
func unlistedCommands(f *Facts) []Finding {
	d := f.daemon(Director)
	if f.Director == nil || d == nil || !f.Director.Director.Scripts || f.Director.Director.ScriptCommands != "" {
		return nil
	}
	users := cmp.Or(strings.Join(f.Director.Director.ScriptUsers.List(), " or "), "root")
	x := Finding{ID: scriptUsersID, What: d.File + " has scripts: true without script_commands",
		Breaks:  "anyone with the cluster key or permission to change the specification can run any program as " + users + " on this director",
		Command: "${EDITOR:-vi} " + quoting.Shell(d.File) + "  # below director:, add the list that drover doctor prints on this host"}
	if !f.Director.Unknown {
		x.Private = f.Director.Spec.Commands().Format()
	}
	return []Finding{x}
}
