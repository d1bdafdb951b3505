package commands

import (
	"bufio"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/urfave/cli/v2"
	"golang.org/x/term"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/conf/keyring"
)

func keysCommand() *cli.Command {
	operation := func(op, what, usage string) *cli.Command {
		return &cli.Command{
			Name: op, Usage: usage, UsageText: "drover keys " + op + " [--nodes NAME,...] [options] " + what,
			Flags: []cli.Flag{cmdline.DirectorFlag, resultFlag,
				&cli.StringFlag{Name: "nodes", Usage: "only this director and the nodes in the comma-separated `LIST`"}},
			Action: connect.Action(1, 1, func(ctx context.Context, c *cli.Context, d *api.Client) error { return keys(ctx, c, d, op) }),
		}
	}
	return &cli.Command{
		Name: "keys", Usage: "generate, list and change the keys that encrypt cluster traffic",
		Description: "To replace the key without an interruption: keys generate, keys add, keys use, and keys remove with the old key. FILE contains a key; - is " +
			"standard input.\n\nkeys add sends the new key encrypted with the old one. If the old key has leaked, copy the new one to each node over SSH " +
			"instead.",
		Subcommands: []*cli.Command{
			{
				Name: "generate", Usage: "generate a new key", UsageText: "drover keys generate [-o FORMAT] [FILE]",
				Description: "Writes the key to FILE, which must not exist and is readable only by its owner, or to standard output.",
				Flags:       []cli.Flag{resultFlag},
				Action:      generateKeyAction,
			},
			{
				Name: "list", Usage: "list the fingerprints of the keys on each node, starting with the one in use",
				UsageText: "drover keys list [-o FORMAT] [--director ADDRESS]",
				Flags:     []cli.Flag{cmdline.DirectorFlag, resultFlag},
				Action:    connect.Action(0, 0, func(ctx context.Context, c *cli.Context, d *api.Client) error { return keys(ctx, c, d, "list") }),
			},
			operation("add", "FILE", "install a key on all nodes, in addition to the current one"),
			operation("use", "FILE|FINGERPRINT", "switch all nodes to an installed key"),
			operation("remove", "FILE|FINGERPRINT", "remove an installed key from all nodes"),
		},
	}
}

// generatedKey is the JSON of drover keys generate.
type generatedKey struct {
	changeReport
	Fingerprint string `json:"fingerprint"`
	File        string `json:"file,omitempty"`
	Key         string `json:"key,omitempty"` // only without a file
}

func generateKeyAction(c *cli.Context) error {
	if c.NArg() > 1 {
		return cli.Exit(fmt.Sprintf("unexpected argument %q", c.Args().Get(1)), 2)
	}
	if err := checkResultFormat(c); err != nil {
		return err
	}
	key, err := keyring.Generate()
	if err != nil {
		return err
	}
	raw, err := keyring.Parse(key)
	if err != nil {
		return err
	}
	out := generatedKey{changeReport: newChangeReport(""), Fingerprint: keyring.Fingerprint(raw), File: c.Args().First()}
	if out.File == "" {
		out.Key, err = key, output.Protect(c.App.Writer)
	} else {
		out.add("wrote %s", out.File)
		err = writeKey(out.File, key)
	}
	switch {
	case err != nil:
	case wantsJSON(c):
		err = output.PrintJSON(c.App.Writer, out)
	case out.File == "":
		_, err = fmt.Fprintln(c.App.Writer, key)
	}
	return err
}

func writeKey(path, key string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return fmt.Errorf("failed to write the key: %w", err)
	}
	_, err = fmt.Fprintln(f, key)
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		os.Remove(path) // a partial key is useless
	}
	return err
}

func keys(ctx context.Context, c *cli.Context, d *api.Client, op string) error {
	in := api.Key{Op: op}
	if op != "list" {
		typed, err := readKey(c, &in)
		if err != nil {
			return err
		}
		for name := range strings.SplitSeq(c.String("nodes"), ",") {
			if name = strings.TrimSpace(name); name != "" {
				in.Nodes = append(in.Nodes, name)
			}
		}
		if op == "add" && len(in.Nodes) == 0 {
			if in.Nodes, err = confirmNodes(ctx, c, d, typed); err != nil {
				return err
			}
			var cancel context.CancelFunc
			ctx, cancel = cmdline.ContextWithTimeout(c, cmdline.ClusterTimeout) // the operator has taken some time to answer
			defer cancel()
		}
	}
	if wantsJSON(c) && op != "list" {
		return changeKeysAsJSON(ctx, c, d, in)
	}
	out, err := api.ChangeKeys.Call(ctx, d, in)
	if err != nil {
		return err
	}
	if wantsJSON(c) {
		return cmp.Or(output.PrintJSON(c.App.Writer, out), keysError(out))
	}
	t := tabwriter.NewWriter(c.App.Writer, 0, 0, 2, ' ', 0)
	fmt.Fprintf(t, "NODE\tKEYS\n")
	for _, a := range out {
		text := strings.Join(a.Keys, " ")
		if a.Down {
			text = "DOWN, and keeps its keys: copy the key file of another node to it before it starts"
		}
		if a.Error != "" {
			text = "FAILED: " + a.Error
		}
		fmt.Fprintf(t, "%s\t%s\n", a.Node, text)
	}
	return cmp.Or(t.Flush(), keysError(out))
}

// changeKeysAsJSON carries out a key operation, and reports the nodes whose keys differ afterwards.
func changeKeysAsJSON(ctx context.Context, c *cli.Context, d *api.Client, in api.Key) error {
	cluster, err := clusterBefore(ctx, c, d)
	if err != nil {
		return err
	}
	before, err := api.ChangeKeys.Call(ctx, d, api.Key{Op: "list"})
	if err != nil {
		return err
	}
	ctx, cancel := cmdline.ContextWithTimeout(c, cmdline.ClusterTimeout) // the list may have waited for a node that does not respond
	defer cancel()
	after, err := api.ChangeKeys.Call(ctx, d, in)
	if err != nil {
		return err
	}
	report := newChangeReport(cluster.Spec.Version)
	for _, a := range after {
		same := func(b api.KeyAnswer) bool { return b.Node == a.Node && slices.Equal(b.Keys, a.Keys) }
		if len(a.Keys) > 0 && !slices.ContainsFunc(before, same) {
			report.add("%s: keys are now %s", a.Node, strings.Join(a.Keys, " "))
		}
	}
	return cmp.Or(output.PrintJSON(c.App.Writer, struct {
		changeReport
		Nodes []api.KeyAnswer `json:"nodes"`
	}{report, after}), keysError(after))
}

// keysError returns an error if any node failed.
func keysError(list []api.KeyAnswer) error {
	failed := 0
	for _, a := range list {
		if a.Error != "" {
			failed++
		}
	}
	if failed > 0 {
		return fmt.Errorf("%d of %d nodes failed", failed, len(list))
	}
	return nil
}

// maxKeyInput limits standard input, in bytes.
const maxKeyInput = 4096

// readKey reads the key that the argument names into k: in base64 for add, which sends it, otherwise its fingerprint. typed reports whether the key
// itself is on the command line.
func readKey(c *cli.Context, k *api.Key) (typed bool, err error) {
	k.Key = c.Args().First()
	var list [][]byte
	switch {
	case k.Key == "-":
		b, err := io.ReadAll(io.LimitReader(c.App.Reader, maxKeyInput))
		if err != nil {
			return false, err
		}
		key, err := keyring.Parse(strings.TrimSpace(string(b)))
		if err != nil {
			return false, cmdline.UsageErrorf(c, "standard input: %v", err)
		}
		list = [][]byte{key}
	case isKeyFile(k.Key):
		if list, err = keyring.ReadFile(k.Key); err != nil {
			return false, cmdline.UsageErrorf(c, "%v", err)
		}
		if len(list) != 1 {
			return false, cmdline.UsageErrorf(c, "%s has %d keys: must have one", k.Key, len(list))
		}
	default:
		key, err := keyring.Parse(k.Key)
		if err != nil && strings.ContainsAny(k.Key, "/.") {
			return false, cmdline.UsageErrorf(c, "no such file: %s", k.Key)
		}
		if err != nil {
			return false, nil // a fingerprint, or nothing that the director accepts
		}
		fmt.Fprintln(c.App.ErrWriter, "warning: other users of this host can read the key in the process list: name its file instead, or use - for standard input")
		list, typed = [][]byte{key}, true
	}
	if k.Key = keyring.Fingerprint(list[0]); k.Op == "add" {
		k.Key = base64.StdEncoding.EncodeToString(list[0])
	}
	return typed, nil
}

// isTerminal reports whether a user can answer questions.
var isTerminal = func(in io.Reader) bool {
	f, ok := in.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// confirmNodes asks the operator whether all live members may receive a new key, as one of them may be a rogue node, and returns their names. Without a
// terminal, a key on the command line goes to all of them, for compatibility.
func confirmNodes(ctx context.Context, c *cli.Context, d *api.Client, typed bool) ([]string, error) {
	input := c.Args().First()
	switch {
	case input == "-", !typed && isKeyFile(input) && !isTerminal(c.App.Reader):
		return nil, cmdline.UsageErrorf(c, "name the nodes that may have the key, such as --nodes d1,d2,web1: drover members lists them")
	case !typed && !isKeyFile(input):
		return nil, nil // not a key, which the director reports
	case !isTerminal(c.App.Reader):
		fmt.Fprintln(c.App.ErrWriter, "warning: every live member gets the key, even an unknown one: --nodes d1,d2,web1 limits it to the nodes that you know")
		return nil, nil
	}
	cluster, err := api.GetCluster.Call(ctx, d, api.WithoutTables)
	if err != nil {
		return nil, err
	}
	var names []string
	t := tabwriter.NewWriter(textWriter(c), 0, 0, 2, ' ', 0)
	fmt.Fprintf(t, "NODE\tADDRESS\tROLE\n")
	for _, m := range cluster.Members {
		if m.State == "alive" {
			names = append(names, m.Name)
			fmt.Fprintf(t, "%s\t%s\t%s\n", m.Name, m.Address, m.RoleName())
		}
	}
	if err := t.Flush(); err != nil {
		return nil, err
	}
	fmt.Fprint(textWriter(c), "Do you know all of these nodes, and may they have the new key? [y/N] ")
	line, err := bufio.NewReader(c.App.Reader).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if answer := strings.ToLower(strings.TrimSpace(line)); answer != "y" && answer != "yes" {
		return nil, errors.New("the key was not sent; --nodes names the nodes that may have it")
	}
	return names, nil
}

// isKeyFile reports whether text names a file, as opposed to a key or the fingerprint of one.
func isKeyFile(text string) bool {
	if _, err := keyring.Parse(text); err == nil || strings.Trim(text, "0123456789abcdef") == "" {
		return false
	}
	f, err := os.Stat(text)
	return err == nil && f.Mode().IsRegular()
}
