package commands

import (
	"regexp"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// The manual or the README mentions each command for clusters.
func TestEveryCommandIsDocumented(t *testing.T) {
	var text string
	for _, path := range []string{"../../docs/cli.md", "../../docs/operations.md", "../../docs/troubleshooting.md", "../../README.md"} {
		text += filetest.Read(t, path)
	}
	for _, c := range commands() {
		if !c.Hidden && !strings.Contains(text, "drover "+c.Name) && !strings.Contains(text, "`"+c.Name+"`") {
			t.Errorf("none of docs/cli.md, operations.md, troubleshooting.md and README.md speaks of drover %s", c.Name)
		}
		if c.Usage == "" && !c.Hidden {
			t.Errorf("%s: no usage", c.Name)
		}
		for _, sub := range c.Subcommands {
			if !sub.Hidden && sub.Usage == "" {
				t.Errorf("%s %s: no usage", c.Name, sub.Name)
			}
		}
	}
}

// In help texts, back quotes mark the name of an option's value; the library removes all other back quotes.
func TestBackQuotesNameValues(t *testing.T) {
	value := regexp.MustCompile("^[^`]*(`[A-Z][A-Za-z:|/\\[\\]-]*`[^`]*)?$")
	var look func(path string, list []*cli.Command)
	look = func(path string, list []*cli.Command) {
		for _, c := range list {
			for _, f := range c.Flags {
				d, ok := f.(cli.DocGenerationFlag)
				if ok && (!value.MatchString(d.GetUsage()) || !d.TakesValue() && strings.Contains(d.GetUsage(), "`")) {
					t.Errorf("%s %s --%s: %s", path, c.Name, f.Names()[0], d.GetUsage())
				}
			}
			look(path+" "+c.Name, c.Subcommands)
		}
	}
	look("drover", commands())
}

// The version is also known if the linker has not set it.
func TestVersion(t *testing.T) {
	status, out, errs := drover(t.Context(), "", "--version")
	if status != 0 || errs != "" || !strings.HasPrefix(out, "drover version ") || strings.Contains(out, "unknown") {
		t.Errorf("%d, %q, %q", status, out, errs)
	}
}
