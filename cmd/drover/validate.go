package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/cluster/settings"
	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/cmd/internal/cmdline"
	"github.com/drover-lb/drover/cmd/internal/keyref"
	"github.com/drover-lb/drover/conf"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/distributor/config"
	"github.com/drover-lb/drover/realserver"
)

// Kinds of files.
const (
	specFile        = "specification"
	directorFile    = "director"
	distributorFile = "distributor"
	agentFile       = "realserver"
)

var fileKinds = []string{specFile, directorFile, distributorFile, agentFile}

func validateCommand() *cli.Command {
	return &cli.Command{
		Name: "validate", Usage: "check configuration files and specifications, on any machine",
		UsageText: "drover validate [--as KIND] [--strict] FILE...",
		Description: "It needs no root, no daemon and no IPVS, and reads only the given files; - is standard input. The kind of a file " +
			"follows from its comment for editors, a standard name such as site.yaml or director.yaml, or else its keys. To check a file " +
			"together with its host, such as its interfaces and certificates, run the daemon there with --check.\n\n" +
			"Exit status: 0 if all files are valid, otherwise 2.",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "as", Usage: "treat the files as `KIND`: " + strings.Join(fileKinds, ", ")},
			&cli.BoolFlag{Name: "strict", Usage: "treat warnings as errors"},
		},
		Action: validateAction,
	}
}

func validateAction(c *cli.Context) error {
	if c.NArg() == 0 {
		return cmdline.UsageErrorf(c, "FILE is missing")
	}
	if kind := c.String("as"); c.IsSet("as") && !slices.Contains(fileKinds, kind) {
		return cmdline.UsageErrorf(c, "--as (%q) must be one of: %s", kind, strings.Join(fileKinds, ", "))
	}
	var result error
	for _, path := range c.Args().Slice() {
		if err := validateFile(c, path); err != nil {
			fmt.Fprintln(c.App.ErrWriter, err)
			result = cli.Exit("", 2)
		}
	}
	return result
}

func validateFile(c *cli.Context, path string) error {
	in := c.App.Reader
	if path == "-" {
		path = "standard input"
	} else {
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		in = f
	}
	content, err := io.ReadAll(io.LimitReader(in, conf.MaxFileSize+1))
	if err != nil {
		return err
	}
	kind := cmp.Or(c.String("as"), kindOfFile(path, content))
	warnings, err := parseOnAnyHost(kind, path, content)
	if err != nil && !c.IsSet("as") && declaredKind(path, content) == "" {
		return fmt.Errorf("%w\n%s: was read as %s, because of its keys; --as selects another kind", err, path, kind)
	}
	if err != nil {
		return err
	}
	for _, w := range warnings {
		fmt.Fprintf(c.App.ErrWriter, "%s (warning)\n", w)
	}
	if len(warnings) > 0 && c.Bool("strict") {
		return errors.New(path + ": has warnings, which --strict rejects")
	}
	_, err = fmt.Fprintf(c.App.Writer, "%s: valid (%s)\n", path, kind)
	return err
}

// parseOnAnyHost is like parseAs. A node without a name is named after its host, so the file is valid if it fits one of the voters that it
// lists, or another host.
func parseOnAnyHost(kind, name string, content []byte) (warnings conf.Errors, err error) {
	defer func(own func() string) { settings.HostName = own }(settings.HostName)
	var best error
	for _, host := range append(voterNames(content), "host") {
		settings.HostName = func() string { return host }
		if warnings, err = parseAs(kind, name, content); err == nil {
			return warnings, nil
		}
		if best == nil || errorCount(err) < errorCount(best) {
			best = err
		}
	}
	return nil, best
}

func errorCount(err error) int {
	var list conf.Errors
	if errors.As(err, &list) {
		return len(list)
	}
	return 1
}

// voterNames returns the names of the voters in a file; none if it has no valid list.
func voterNames(content []byte) (names []string) {
	var file struct {
		Cluster struct{ Voters []struct{ Name string } }
	}
	if body, err := conf.Tree(content); err != nil || body == nil || yaml.NodeToValue(body, &file) != nil {
		return nil
	}
	for _, v := range file.Cluster.Voters {
		names = append(names, v.Name)
	}
	return names
}

// parseAs parses a file of a kind, and returns its warnings.
func parseAs(kind, name string, content []byte) (conf.Errors, error) {
	parse := spec.Parse
	switch kind {
	case agentFile:
		_, err := realserver.Parse(name, content)
		return nil, err
	case distributorFile:
		f, err := config.Parse(name, content)
		if err != nil {
			return nil, err
		}
		return f.Warnings, nil
	case specFile:
		if len(content) > api.MaxSpec {
			return nil, fmt.Errorf("%s: exceeds the %d MiB limit for a specification", name, api.MaxSpec>>20)
		}
		if completed, ok := completeDistributorFile(content); ok { // as drover apply does
			content = completed
		}
		parse = spec.ParseSpec
	}
	f, err := parse(name, content)
	if err != nil {
		return nil, err
	}
	return f.Warnings, nil
}

// declaredKind returns the kind that the comment for editors or a standard file name gives a file; "" if there is none.
func declaredKind(path string, content []byte) string {
	first, _, _ := strings.Cut(string(content[:min(len(content), 1024)]), "\n")
	for _, kind := range fileKinds {
		if strings.Contains(first, "$schema=") && strings.HasSuffix(strings.TrimSpace(first), keyref.Find(kind).SchemaName()) {
			return kind
		}
	}
	switch name := strings.TrimSuffix(filepath.Base(path), filepath.Ext(path)); {
	case name == "site":
		return specFile
	case slices.Contains(fileKinds, name):
		return name
	}
	return ""
}

// kindOfFile returns the declared kind of a file. Without one, it uses the top-level keys, and the name if several kinds have these keys.
func kindOfFile(path string, content []byte) string {
	if kind := declaredKind(path, content); kind != "" {
		return kind
	}
	keys := topLevelKeys(content)
	has := func(names ...string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return slices.Contains(keys, name) })
	}
	switch {
	case has("director", "bgp"), has("services") && has("cluster", "http"):
		return directorFile
	case has("services", "drained"):
		return specFile
	case has("distributor", "session_tickets", "listeners", "pools", "routes"):
		return distributorFile
	}
	for _, kind := range fileKinds {
		if strings.Contains(filepath.Base(path), kind) {
			return kind
		}
	}
	switch {
	case has("http"):
		return distributorFile
	case len(keys) == 0:
		return specFile
	}
	return agentFile
}

// topLevelKeys returns the keys of a document; none if it is not valid YAML.
func topLevelKeys(content []byte) (keys []string) {
	switch body, _ := conf.Tree(content); x := body.(type) {
	case *ast.MappingNode:
		for _, kv := range x.Values {
			keys = append(keys, kv.Key.GetToken().Value)
		}
	case *ast.MappingValueNode:
		keys = append(keys, x.Key.GetToken().Value)
	}
	return keys
}
