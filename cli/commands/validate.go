package commands

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/speclimits"
	"github.com/drover-lb/drover/distributor/passwords"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/conf/kubeconf"
	"github.com/drover-lb/drover/internal/textfile"
)

func validateCommand() *cli.Command {
	return &cli.Command{
		Name: "validate", Usage: "check configuration files and specifications, on any machine",
		UsageText: "drover validate [--as KIND] [--strict] FILE...",
		Description: "It needs no root, no daemon and no IPVS, and reads only the given files; - is standard input. The kind of a file " +
			"follows from its comment for editors, a standard name such as site.yaml or director.yaml, or else its keys. To check a file " +
			"together with its host, such as its interfaces and certificates, run the daemon there with --check.\n\n" +
			"Files of one cluster must agree in label and voters, its voters in groups, mode and lease, and its directors in sync.\n\n" +
			"Exit status: 0 if all files are valid, otherwise 2.",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "as", Usage: "treat the files as `KIND`: " + strings.Join(allKinds, ", ")},
			&cli.BoolFlag{Name: "strict", Usage: "treat warnings as errors"},
		},
		Action: validateAction,
	}
}

func validateAction(c *cli.Context) error {
	if c.NArg() == 0 {
		return cmdline.UsageErrorf(c, "FILE is missing")
	}
	if kind := c.String("as"); c.IsSet("as") && !slices.Contains(allKinds, kind) {
		return cmdline.UsageErrorf(c, "--as (%q) must be one of: %s", kind, strings.Join(allKinds, ", "))
	}
	var result error
	var lists voterLists
	for _, path := range c.Args().Slice() {
		if err := validateFile(c, path, &lists); err != nil {
			fmt.Fprintln(c.App.ErrWriter, err)
			result = cli.Exit("", 2)
		}
	}
	return result
}

func validateFile(c *cli.Context, path string, lists *voterLists) error {
	path, content, err := readInput(c, path, conf.MaxFileSize)
	if err != nil {
		return err
	}
	if len(content) > largeFile && os.Getenv("GOGC") == "" {
		debug.SetGCPercent(50) // memory matters more than the start time
	}
	o := outlineOf(content)
	kind := cmp.Or(c.String("as"), kindOfFile(path, content, o))
	var f validFile
	if kind == labFile {
		err = checkLab(c, path)
	} else {
		f, err = parseOnAnyHost(kind, path, content, o.voters)
	}
	if err != nil && !c.IsSet("as") && declaredKind(path, content) == "" {
		return fmt.Errorf("%w\n%s: was read as %s, because of its keys; --as selects another kind", err, path, kind)
	}
	if err := cmp.Or(err, f.warnings.Refusal()); err != nil {
		return err
	}
	for _, w := range f.warnings {
		fmt.Fprintf(c.App.ErrWriter, "%s (warning)\n", w)
	}
	if err := lists.add(voterList{path, kind == directorFile, f.cluster}); err != nil {
		return err
	}
	if len(f.warnings) > 0 && c.Bool("strict") {
		return errors.New(path + ": has warnings, which --strict rejects")
	}
	_, err = fmt.Fprintf(c.App.Writer, "%s: valid (%s)\n", path, kind)
	return err
}

// checkLab lets the lab program, which has the parser, check the directory of a lab.yaml.
func checkLab(c *cli.Context, path string) error {
	program, err := findLabProgram()
	if err != nil {
		return fmt.Errorf("%s: labs are in a separate package: install %s", path, labProgram)
	}
	if filepath.Base(path) != "lab.yaml" {
		return fmt.Errorf("%s: the file of a lab must have the name lab.yaml", path)
	}
	if out, err := exec.CommandContext(c.Context, program, "check", "--", filepath.Dir(path)).CombinedOutput(); err != nil {
		return errors.New(cmp.Or(strings.TrimSpace(string(out)), err.Error()))
	}
	return nil
}

// validFile is what validate reports and compares.
type validFile struct {
	warnings conf.Errors
	cluster  *clusterconf.Options // nil if the file has none
}

// parseOnAnyHost is like parseAs. A node without a name is named after its host, so the file is valid if it fits one of the voters that it
// lists, or another host.
func parseOnAnyHost(kind, name string, content []byte, voters []string) (validFile, error) {
	defer func(own func() string) { clusterconf.HostName = own }(clusterconf.HostName)
	var best error
	for _, host := range append(voters, "host") {
		usesHost := false
		clusterconf.HostName = func() string {
			usesHost = true
			return host
		}
		f, err := parseAs(kind, name, content)
		if err == nil || !usesHost {
			return f, err
		}
		if best == nil || errorCount(err) < errorCount(best) {
			best = err
		}
	}
	return validFile{}, best
}

func errorCount(err error) int {
	var list conf.Errors
	if errors.As(err, &list) {
		return len(list)
	}
	return 1
}

// parseAs parses a file of a kind.
func parseAs(kind, name string, content []byte) (validFile, error) {
	switch kind {
	case agentFile:
		f, err := agentconf.Parse(name, content)
		if err == nil {
			err = f.Unenforceable.Refusal()
		}
		if err != nil {
			return validFile{}, err
		}
		out := validFile{cluster: f.Cluster}
		if f.Cluster != nil && f.Cluster.Mistaken() != "" {
			out.warnings = conf.Errors{{File: name, Place: "cluster", Message: f.Cluster.Mistaken()}}
		}
		return out, nil
	case distributorFile:
		f, err := distconf.Parse(name, content)
		if err != nil {
			return validFile{}, err
		}
		return validFile{f.Warnings, f.Cluster}, nil
	case kubernetesFile, usersFile, htpasswdFile:
		return validFile{}, parseSmallFile(kind, name, content)
	}
	f, err := parseForDirectors(kind, name, content)
	if err != nil {
		return validFile{}, err
	}
	if f.Cluster != nil || kind != directorFile { // a standalone director announces nothing
		if err := speclimits.Check(&f.Spec); err != nil {
			return validFile{}, fmt.Errorf("%s: %w", name, err)
		}
	}
	return validFile{f.Warnings, f.Cluster}, nil
}

func parseForDirectors(kind, name string, content []byte) (*spec.File, error) {
	switch {
	case kind == directorFile:
		return spec.Parse(name, content)
	case len(content) > api.MaxSpec:
		return nil, fmt.Errorf("%s: exceeds the %d MiB limit for a specification", name, api.MaxSpec>>20)
	case kind == sourceFile:
		return spec.ParseSource(name, content, nil)
	}
	f, err := spec.ParseSpec(name, content)
	if err != nil {
		if completed, ok := completeDistributorFile(content); ok { // as drover apply does
			return spec.ParseSpec(name, completed)
		}
	}
	return f, err
}

func parseSmallFile(kind, name string, content []byte) error {
	if len(content) > textfile.MaxFile {
		return &textfile.LimitError{Name: name, Limit: textfile.MaxFile}
	}
	switch kind {
	case kubernetesFile:
		return kubeconf.Check(name, content)
	case htpasswdFile:
		if _, err := passwords.Parse(content); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		return nil
	}
	text := textfile.DecodeAny(content) // ParseUsers reports the lines that are not UTF-8
	_, invalid := access.ParseUsers(name, string(text), false)
	var errs []error
	for _, err := range invalid[:min(len(invalid), conf.MaxErrors)] {
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
