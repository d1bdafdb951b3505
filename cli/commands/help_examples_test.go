package commands

import (
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/internal/cmdline"
)

// Each command has two examples, whose options exist.
func TestExamplesOfHelp(t *testing.T) {
	known := commands()
	var check func(path string, list []*cli.Command)
	check = func(path string, list []*cli.Command) {
		for _, c := range list {
			of := strings.TrimSpace(path + " " + c.Name)
			if c.Hidden {
				continue
			}
			if len(helpExamples[of]) < 2 {
				t.Errorf("%s has %d examples", of, len(helpExamples[of]))
			}
			check(of, c.Subcommands)
		}
	}
	check("", known)
	for of, lines := range helpExamples {
		for _, line := range lines {
			words := strings.Fields(line)
			c, rest := cmdline.Find(known, words[0]), words[1:]
			for c != nil && len(rest) > 0 && cmdline.Find(c.Subcommands, rest[0]) != nil {
				c, rest = cmdline.Find(c.Subcommands, rest[0]), rest[1:]
			}
			if c == nil || !strings.HasPrefix(line, of) {
				t.Errorf("%s: %q is not such a command", of, line)
				continue
			}
			for _, w := range rest {
				if c.SkipFlagParsing || w == "--" || w == ">" {
					break
				}
				if strings.HasPrefix(w, "-") && cmdline.Option(c.Flags, cmdline.SplitShortOptions(c.Flags, w)[0]) == nil {
					t.Errorf("%s: %q: unknown option %s", of, line, w)
				}
			}
		}
	}
}

// Common wrong names either work or lead to the right command.
func TestSynonyms(t *testing.T) {
	nowhere := []string{"--director", t.TempDir() + "/none"}
	for line, want := range map[string]string{
		"drain web1":             "3 no director",
		"--director x drain x":   "2 the absolute path of a socket",
		"undrain web1":           "3 no director",
		"services":               "3 no director",
		"get svc -owide":         "3 no director",
		"get pods":               "3 no director",
		"describe web":           "3 no director",
		"delete service web":     "3 no director",
		"services list":          "3 no director",
		"server list":            "3 no director",
		"disable server web/w1":  "3 no director",
		"rollout undo":           "3 no director",
		"help server drain":      "0 drover server drain - stop",
		"help drain":             "0 drover server drain",
		"help nonsense":          "2 unknown command",
		"help service drain":     "2 did you mean drover server drain?",
		"service list --help x":  "0 drover service list - list",
		"service --help lst":     "2 did you mean list?",
		"nonsense --help":        "2 unknown command \"nonsense\"",
		"version":                "0 drover version",
		"get nothing":            "2 drover service list",
		"show":                   "2 drover explain NAME",
		"set weight web/web1 50": "2 drover server edit -w WEIGHT SERVER",
		"-Ln":                    "2 drover ipvsadm -Ln",
		"--director":             "2 a command is missing",
		"status --watc":          "2 did you mean --watch?",
		"status -x":              "2 unknown option -x",
		"status -o":              "2 option -o needs a value",
		"top -n 1 web":           "3 no director",
		"rollback":               "3 no director",
		"events --since 1h":      "3 no director",
		"service list --out":     "3 no director",
	} {
		args := strings.Fields(line)
		status, want, _ := strings.Cut(want, " ")
		if status == "3" {
			args, want = append(args, nowhere...), "director"
		}
		got, out, errs := drover(t.Context(), "", args...)
		if string(rune('0'+got)) != status || !strings.Contains(out+errs, want) {
			t.Errorf("drover %s: %d, %.300s%s", line, got, out, errs)
		}
	}
}
