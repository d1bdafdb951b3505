package commands

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/problem"
)

// pluginWords are the words of monitoring plugins, by exit status.
var pluginWords = [...]string{"OK", "WARNING", "CRITICAL", "UNKNOWN"}

// exitUnknown is the exit status of a monitoring plugin that cannot determine the state.
const exitUnknown = 3

// checkStatus prints the verdict in one line, and exits like a monitoring plugin. Any error results in the state unknown.
func checkStatus(c *cli.Context) error {
	var v admin.Verdict
	err := connect.Action(0, 0, func(ctx context.Context, c *cli.Context, d *api.Client) (err error) {
		if c.Bool("watch") {
			return errors.New("--check and --watch exclude each other")
		}
		v, err = fetchVerdict(ctx, c, d)
		return err
	})(c)
	if err != nil {
		v = verdict.Unavailable(err)
	}
	done, err := output.PrintAs(c.App.Writer, c.String("output"), &v)
	if !done {
		_, err = fmt.Fprintln(c.App.Writer, checkLine(&v))
	}
	switch {
	case err != nil:
		return cli.Exit(err, exitUnknown)
	case v.Code() != 0:
		return cli.Exit("", v.Code())
	}
	return nil
}

func checkLine(v *admin.Verdict) string {
	word, state := pluginWords[v.Code()], verdict.Text(v)
	if strings.EqualFold(word, v.State) && v.Summary != "" {
		state = v.Summary // the word already names the state
	}
	text := word + " - " + state
	if len(v.Problems) > 0 && string(v.Problems[0].Severity) == v.State {
		text += " (" + verdict.Sentence(&v.Problems[0]) + ")"
	}
	if i := slices.IndexFunc(v.Problems, func(p problem.Problem) bool { return p.Is(problem.MemberLost) }); i >= 0 &&
		v.State != admin.Healthy {
		text += "; " + v.Problems[i].Server + ": " + v.Problems[i].Fix // no repair ends this problem
	}
	if v.Counts != "" {
		text += "; " + v.Counts
	}
	return strings.NewReplacer("\n", "; ", "|", "/").Replace(text) // a bar would start the performance data
}

// fetchVerdict returns the verdict of the director, or of the other daemons on a host without one.
func fetchVerdict(ctx context.Context, c *cli.Context, d *api.Client) (admin.Verdict, error) {
	v, err := api.GetVerdict.Call(ctx, d)
	if err == nil {
		return *v, nil
	}
	if !onlyOtherDaemons(c, err) {
		return admin.Verdict{}, err
	}
	r, err := fetchOtherDaemons(ctx, err)
	if err != nil {
		return admin.Verdict{}, err
	}
	return *r.verdict, nil
}
