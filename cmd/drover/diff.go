package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/cmd/drover/internal/output"
	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/cmd/internal/cmdline"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/controller/spec/edit"
)

func diffCommand() *cli.Command {
	return &cli.Command{
		Name: "diff", Usage: "compare the kernel's table, or a file, with the current specification",
		UsageText: "drover diff [-o FORMAT] [--director ADDRESS] [[-f] FILE]",
		Description: "Without FILE, it prints what the director still has to change in its kernel, which is normally nothing. With FILE, it prints what drover " +
			"apply -f FILE would change, like drover apply --dry-run: the changes to the table in the syntax of ipvsadm, and then every " +
			"difference between the specifications. Drains that commands have started do not count.\n\nExit status: 0 if nothing differs, 1 " +
			"if something does.",
		Flags: []cli.Flag{cmdline.DirectorFlag, resultFlag,
			&cli.PathFlag{Name: "file", Aliases: []string{"f"}, Usage: "read the specification from `FILE`; - is standard input"}},
		Action: cmdline.Action(0, 1, diffAction),
	}
}

// diffKernel prints the differences between the director's kernel and the specification.
func diffKernel(ctx context.Context, c *cli.Context, d *api.Client) error {
	var diff api.Diff
	if err := d.Do(ctx, "GET", "/v1/diff", nil, &diff); err != nil {
		return err
	}
	w := c.App.Writer
	if wantsJSON(c) {
		if err := output.PrintJSON(w, diff); err != nil {
			return err
		}
		w = io.Discard
	}
	fmt.Fprintf(w, "%s# %s\n", diff.Plan, diff.Summary)
	for _, s := range diff.Strangers {
		fmt.Fprintf(w, "# unmanaged: %s\n", s)
	}
	if len(diff.Edits) > 0 {
		fmt.Fprintf(w, "# edits that %s does not have (- in the file, + in force):\n", diff.File)
	}
	for _, line := range diff.Edits {
		fmt.Fprintf(w, "# %s\n", line)
	}
	if !diff.Equal {
		return cli.Exit("", 1)
	}
	return nil
}

func diffAction(ctx context.Context, c *cli.Context, d *api.Client) error {
	switch {
	case c.IsSet("file") && c.NArg() > 0:
		return cmdline.UsageErrorf(c, "unexpected argument %q", c.Args().First())
	case !c.IsSet("file") && c.NArg() == 0:
		return diffKernel(ctx, c, d)
	}
	input, err := readSpec(ctx, c, d, cmp.Or(c.Path("file"), c.Args().First()))
	if err != nil {
		return err
	}
	content, want, out := input.content, input.file, new(api.Changed)
	err = d.Do(ctx, "PUT", "/v1/spec", api.Change{Content: string(content), DryRun: true, Force: true, KeepDrains: true, AllowOutage: true},
		out)
	var refused *api.Error
	// Without an active director, with the specification in a file, or with an earlier version, the director cannot compare.
	if errors.As(err, &refused) || err == nil && !out.Unchanged && len(out.Changes) == 0 {
		out, err = previewLocally(ctx, d, edit.Document{Text: content, Spec: &want.Spec})
		if e, ok := errors.AsType[*api.Error](err); ok && e.Status == http.StatusForbidden && refused != nil {
			err = refused // a previewer cannot fetch the specification
		}
	}
	if err == nil {
		err = reportChange(c, out, false)
	}
	if err == nil && !out.Unchanged {
		return cli.Exit("", 1)
	}
	return err
}

// previewLocally makes the comparison of a dry run without the director's knowledge of health and pool members.
func previewLocally(ctx context.Context, d *api.Client, next edit.Document) (*api.Changed, error) {
	doc, err := d.Document(ctx)
	if err != nil {
		return nil, err
	}
	have := &spec.File{}
	if doc.Content != "" {
		if have, err = spec.ParseSpec("the specification in force", []byte(doc.Content)); err != nil {
			return nil, err
		}
	}
	out, want := new(api.Changed), next.Spec
	if doc.Replicated {
		current, member := edit.Document{Text: []byte(doc.Content), Spec: &have.Spec}, func(*spec.Service, *spec.RealServer) bool { return true }
		var text []byte
		if text, out.KeptDrains, err = edit.KeepDrains(current, next, member); err != nil {
			return nil, err
		}
		f, err := spec.ParseSpec("the file", text)
		if err != nil {
			return nil, err
		}
		want = &f.Spec
	}
	p := plan.Diff(plan.Want(want), plan.Want(&have.Spec), plan.Owner(spec.OwnAll, nil))
	p.Beside = spec.Compare(&have.Spec, want)
	out.Version, out.Changes, out.Unchanged = doc.Version, p.Beside, len(p.Beside) == 0
	out.Plan, err = json.Marshal(p.Text())
	return out, err
}
