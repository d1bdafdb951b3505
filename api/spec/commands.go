package spec

import (
	"fmt"
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/checks"
)

// Commands is a comparable set of commands with their users. It has a line of YAML for each, and each line is between two line ends. The
// zero value means that there is no list, which differs from an empty one.
type Commands string

const noCommands Commands = "\n"

type rawCommand struct {
	Command conf.List  `yaml:"command"`
	User    conf.Value `yaml:"user"`
}

func formatCommand(s *checks.Script) string {
	words := strings.Split(s.Command, "\n")
	for i := range words {
		words[i] = conf.FormatText(words[i])
	}
	return fmt.Sprintf("{command: [%s], user: %s}", strings.Join(words, ", "), conf.FormatText(s.User))
}

func (c Commands) has(s *checks.Script) bool {
	return strings.Contains(string(c), "\n"+formatCommand(s)+"\n")
}

func (c *Commands) add(s *checks.Script) {
	if !c.has(s) {
		*c += Commands(formatCommand(s) + "\n")
	}
}

// Empty reports whether c has no command.
func (c Commands) Empty() bool { return len(c) <= len(noCommands) }

// Format returns the key script_commands, indented for the mapping director. It may contain passwords.
func (c Commands) Format() string {
	if c.Empty() {
		return "  script_commands: []\n"
	}
	return "  script_commands:" + strings.ReplaceAll(string(c[:len(c)-1]), "\n", "\n    - ") + "\n"
}

// Commands returns the commands of all checks.
func (s *Spec) Commands() Commands {
	out := noCommands
	for i := range s.Services {
		for script := range s.Services[i].scripts {
			out.add(script)
		}
	}
	return out
}

// scripts yields the commands of the checks.
func (s *Service) scripts(yield func(*checks.Script) bool) {
	for i := range s.Checks {
		if c := &s.Checks[i]; c.Kind == checks.ScriptKind && !yield(&c.Script) {
			return
		}
	}
}

// ForbiddenError means that the file of a director does not permit a command. It omits the arguments, which may be secret.
type ForbiddenError struct {
	Program, User string
	Key           string // of the mapping director
}

func (e *ForbiddenError) Error() string {
	return fmt.Sprintf("%q is not permitted with these arguments as user %q: change director: %s in the file of each director",
		e.Program, e.User, e.Key)
}

// Permit returns a [*ForbiddenError] unless this director may run the command of a check.
func (o *Options) Permit(s *checks.Script) error {
	program, _, _ := strings.Cut(s.Command, "\n")
	switch {
	case !o.Scripts:
		return &ForbiddenError{program, s.User, "scripts"}
	case o.ScriptCommands != "" && !o.ScriptCommands.has(s):
		return &ForbiddenError{program, s.User, "script_commands"}
	case o.ScriptUsers != "" && !slices.Contains(o.ScriptUsers.List(), s.User):
		return &ForbiddenError{program, s.User, "script_users"}
	}
	return nil
}

// PermitChange returns an error if next adds a forbidden command to a service. One that the service has in old must not block other
// changes, such as drains.
func (o *Options) PermitChange(old, next *Spec) error {
	for i := range next.Services {
		s := &next.Services[i]
		for script := range s.scripts {
			had := func(was Service) bool {
				return was.Key == s.Key && slices.ContainsFunc(was.Checks, func(c Check) bool { return c.Script == *script })
			}
			if err := o.Permit(script); err != nil && !slices.ContainsFunc(old.Services, had) {
				return fmt.Errorf("service %q: checks: %w", s.Name, err)
			}
		}
	}
	return nil
}

// readCommands reads script_commands. The key without a value permits nothing, like an empty list.
func readCommands(r *conf.Reader, list conf.At[[]conf.At[rawCommand]]) Commands {
	if !list.Set && list.Pos == (conf.Pos{}) {
		return ""
	}
	out := noCommands
	for i, w := range list.V {
		in := r.In("script_commands[%d]", i)
		s := checks.Script{Command: strings.Join(w.V.Command.Texts(), "\n"), User: in.String(w.V.User, checks.DefaultScriptUser)}
		switch {
		case len(w.V.Command) == 0:
			in.Errorf(w.Pos, "command", "is required: the program and its arguments, such as [/usr/local/bin/check, --quick]")
		case !in.Program(w.V.Command, "command"):
		case !strings.HasPrefix(s.Command, "/"):
			in.Errorf(w.V.Command[0].Pos, "command", "%q is not an absolute path", w.V.Command[0].Text)
		case strings.Count(s.Command, "\n") >= len(w.V.Command):
			in.Errorf(w.V.Command[0].Pos, "command", "must not contain line ends")
		case s.User == "":
			in.Errorf(w.V.User.Pos, "user", "is empty: must be a user name")
		default:
			out.add(&s)
		}
	}
	return out
}

// warnOfCommands warns of the commands of a service that the same file does not permit.
func (rd *reader) warnOfCommands(s *Service, pos conf.Pos, place string) {
	for script := range s.scripts {
		if err := rd.file.Director.Permit(script); err != nil {
			rd.warn(pos, place+": checks", "cannot run: %v", err)
		}
	}
}
