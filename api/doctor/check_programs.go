package doctor

import (
	"context"
	"fmt"
	"os"
	"slices"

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
		add := func(m Missing) {
			if !slices.ContainsFunc(out, func(o Missing) bool { return o.Path == m.Path }) {
				out = append(out, m)
			}
		}
		examine := func(by Role, use string, argv []string, user string) {
			denied = append(denied, denials.take(by, use, argv[0])...)
			if obstacle := program.FindObstacle(argv, user); obstacle != nil {
				add(Missing{by, use, obstacle.Path, obstacle.Err.Error()})
			}
		}
		if d := f.Director; d != nil {
			for _, p := range d.Programs() {
				examine(Director, p.Effect, p.Argv, p.User)
			}
			if d.BGP != nil {
				for _, p := range d.BGP.Peers {
					use := fmt.Sprintf("router %s keeps the password that it has, and gets no session after a restart of "+
						"drover-speaker", p.Address)
					if _, err := os.Stat(p.PasswordFile); err != nil && p.PasswordFile != "" {
						add(Missing{Director, use, p.PasswordFile, err.Error()})
					}
				}
			}
		}
		f.agentPrograms(func(use, path string) { examine(RealServer, use, []string{path}, "") })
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
