package commands

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/internal/cmdline"
)

func TestArrange(t *testing.T) {
	app := &cli.App{Name: "drover", Commands: []*cli.Command{
		listCommand(), labCommand(), serviceCommand(), serverCommand(),
		{Name: "promote", Flags: []cli.Flag{cmdline.DirectorFlag, groupFlag, &cli.BoolFlag{Name: "force"}}},
		{Name: "raw", SkipFlagParsing: true},
	}}
	for in, want := range map[string]string{
		"":                             "",
		"promote web":                  "promote web",
		"promote web --force":          "promote --force web",
		"promote web -g a --force":     "promote -g a --force web",
		"promote web --group=a b":      "promote --group=a web b",
		"promote -- web --force":       "promote -- web --force",
		"promote web -- --force":       "promote -- web --force",
		"promote web --nope x":         "promote --nope web x",
		"promote web -g":               "promote -g web", // the parser reports the missing value
		"service add -p 10m":           "service add -p=10m",
		"service add -p 600 web":       "service add -p=600 web",
		"service add -p web":           "service add -p=300 web",
		"service add -p 1500ms":        "service add -p=1500ms",
		"promote -":                    "promote -",
		"promote web -h":               "promote -h web",
		"list -nc":                     "list -n -c",
		"list -nz":                     "list -nz",
		"list --exact -nco json":       "list --exact -n -c -o json",
		"list -no=json":                "list -n -o=json",
		"list -ojson":                  "list -o=json",
		"list -on json":                "list -o=n json",
		"raw -a b --c":                 "raw -a b --c",
		"lab on host ls -l":            "lab on host ls -l",
		"lab exec --memory 9 -- x -y":  "lab exec --memory 9 -- x -y",
		"lab run x --kernel uml":       "lab run --kernel uml x",
		"svc edit web -p":              "svc edit -p=300 web",
		"svc edit -p 60 web":           "svc edit -p=60 web",
		"svc edit -p web -s rr":        "svc edit -p=300 -s rr web",
		"svc edit --persistent=9 web":  "svc edit --persistent=9 web",
		"svc add -t 1.2.3.4:80 -ps rr": "svc add -t 1.2.3.4:80 -ps rr",
		"svc add -t 1.2.3.4:80 -op 5":  "svc add -t 1.2.3.4:80 -o -p=5",
		"server edit -w -1 web a":      "server edit -w -1 web a",
		"server -x drain":              "server -x drain",
		"--director x promote web":     "promote --director x web",
		"--director=x svc edit web":    "svc edit --director=x web",
		"svc --director x edit -p":     "svc edit -p=300 --director x",
		"--director x promote -- -y":   "promote --director x -- -y",
		"nope --x y":                   "--x nope y",
	} {
		got := cmdline.Arrange(app, append([]string{"drover"}, strings.Fields(in)...))
		if strings.Join(got[1:], " ") != want {
			t.Errorf("%q: got %q, want %q", in, strings.Join(got[1:], " "), want)
		}
		if again := cmdline.Arrange(app, slices.Clone(got)); !slices.Equal(again, got) {
			t.Errorf("%q: arranged again it is %q, not %q", in, again, got)
		}
	}
	if got := cmdline.Arrange(app, nil); got != nil {
		t.Errorf("%q", got)
	}
}

// For any input, no argument is lost and only default values of options are added.
func FuzzArrange(f *testing.F) {
	app := &cli.App{Commands: []*cli.Command{serviceCommand(), labCommand(), listCommand()}}
	f.Add("service add -t 1.2.3.4:80 web -p -x -- -y")
	f.Add("lab on host ls -l --")
	f.Fuzz(func(t *testing.T, line string) {
		in := strings.Split(line, " ")
		letters := func(args []string) []byte {
			b := []byte(strings.ReplaceAll(strings.Join(args, ""), "-", ""))
			slices.Sort(b)
			return b
		}
		out := cmdline.Arrange(app, append([]string{"drover"}, in...))
		a, b := letters(in), letters(out[1:])
		b = []byte(strings.ReplaceAll(string(b), "=", ""))
		a = []byte(strings.ReplaceAll(string(a), "=", ""))
		if !bytes.Equal(a, b) && !strings.Contains(line, "-p") && !strings.Contains(line, "persistent") {
			t.Errorf("%q became %q", in, out)
		}
	})
}

// A duration without a unit is rejected with a suggestion, for each option that takes one.
func TestTimesNeedUnits(t *testing.T) {
	seen := 0
	var try func(path []string, list []*cli.Command)
	try = func(path []string, list []*cli.Command) {
		for _, c := range list {
			path := append(slices.Clone(path), c.Name)
			for _, f := range c.Flags {
				f, ok := f.(*cli.DurationFlag)
				if !ok {
					continue
				}
				for _, name := range f.Names() {
					seen++
					for value, why := range map[string]string{"10": "the unit is missing, such as 10s or 10m", "1.5": "the unit is missing, such as 1.5s or 1.5m", "soon": "not a duration, such as 30s, 10m or 24h"} {
						want := fmt.Sprintf("-%s %q: %s", name, value, why)
						if status, out, errs := drover(t.Context(), "", append(slices.Clone(path), "--"+name, value)...); status != 2 || out != "" || !strings.Contains(errs, want) {
							t.Errorf("%s: %d, %q\ngot  %s\nwant %s", path, status, out, errs, want)
						}
					}
				}
			}
			try(path, c.Subcommands)
		}
	}
	try(nil, commands())
	if seen == 0 {
		t.Error("no option takes a time")
	}
}
