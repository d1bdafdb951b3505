package doctor

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/internal/host/program"
	"github.com/drover-lb/drover/internal/quoting"
)

// Missing is a program or file that is named in the configuration but cannot be used.
type Missing struct {
	By   Role
	Use  string // the effect
	Path string
	Why  string
}

// readMissing checks the programs and password files that are named in the configuration.
func readMissing(f *Facts) func(context.Context) (func(*Facts), error) {
	return func(context.Context) (func(*Facts), error) {
		var out []Missing
		var denied []Finding
		denials := f.readDenials()
		add := func(by Role, use, path string, look func(string) error) {
			denied = append(denied, denials.take(by, use, path)...)
			if err := look(path); err != nil && path != "" && !slices.ContainsFunc(out, func(m Missing) bool { return m.Path == path }) {
				out = append(out, Missing{by, use, path, err.Error()})
			}
		}
		executable := func(path string) error { _, err := exec.LookPath(path); return err }
		file := func(path string) error { _, err := os.Stat(path); return err }
		if d := f.Director; d != nil {
			for i := range d.Spec.Services {
				for _, c := range d.Spec.Services[i].Checks {
					path, _, _ := strings.Cut(c.Script.Command, "\n")
					add(Director, fmt.Sprintf("a check of service %q fails", d.Spec.Services[i].Name), path, executable)
				}
			}
			for i := range d.Notify {
				if s := d.Notify[i].Script; s != nil {
					add(Director, fmt.Sprintf("notifications of %q are lost", d.Notify[i].Name), s.Command[0], executable)
				}
			}
			if d.Cluster != nil {
				for _, t := range d.Cluster.Trackers {
					if len(t.Command) == 0 {
						continue
					}
					add(Director, fmt.Sprintf("tracker %s fails, and this director cannot be active", t.Name), t.Command[0], executable)
				}
			}
			for _, h := range d.RoleHooks {
				for _, path := range h.Programs() {
					add(Director, fmt.Sprintf("role hook %s fails", h.Name), path, executable)
				}
			}
			if d.BGP != nil {
				for _, p := range d.BGP.Peers {
					add(Director, fmt.Sprintf("router %s keeps the password that it has, and gets no session after a restart of drover-speaker", p.Address), p.PasswordFile, file)
				}
			}
		}
		f.agentPrograms(func(use, path string) { add(RealServer, use, path, executable) })
		return func(f *Facts) { f.Missing, f.denied = out, denied }, nil
	}
}

// agentPrograms calls add for each program of the agent.
func (f *Facts) agentPrograms(add func(use, path string)) {
	r := f.RealServer
	if r != nil && r.Load != nil && r.Load.Source == agentconf.LoadScript {
		add("directors do not receive the load of this host", r.Load.Command[0])
	}
	if r != nil && r.Tickets != nil && len(r.Tickets.Reload) > 0 {
		add("the web server does not get new ticket keys", r.Tickets.Reload[0])
	}
}

// denials has the programs that fail in the sandboxes of the running daemons.
type denials map[Role][]program.Denial

func (f *Facts) readDenials() denials {
	out := make(denials)
	for _, d := range f.Daemons {
		out[d.Role] = program.Denials(program.DenialsDir, d.Program(), d.PID)
	}
	return out
}

// take returns the findings for a program, once.
func (all denials) take(by Role, use, path string) (out []Finding) {
	all[by] = slices.DeleteFunc(all[by], func(d program.Denial) bool {
		what := fmt.Sprintf("%s fails, probably because of the sandbox of drover-%s (%s)", path, by, d.Restriction)
		if x := (Finding{What: what, Breaks: use, Command: d.Fix}); d.Program == path && !slices.Contains(out, x) {
			out = append(out, x)
		}
		return d.Program == path
	})
	return out
}

func missingPrograms(f *Facts) (out []Finding) {
	for _, m := range f.Missing {
		file := ""
		if d := f.daemon(m.By); d != nil {
			file = d.File
		}
		out = append(out, Finding{What: fmt.Sprintf("%s, named in %s, cannot be used: %s", m.Path, file, m.Why), Breaks: m.Use,
			Command: "ls -l " + quoting.Shell(m.Path) + "  # or choose another one in " + file})
	}
	return append(out, f.denied...)
}
