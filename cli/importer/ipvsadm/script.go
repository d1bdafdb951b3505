package ipvsadm

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/interp"
	"mvdan.cc/sh/v3/syntax"

	"github.com/drover-lb/drover/cli/importer"
)

// Limits of a script.
const (
	scriptTimeout = 5 * time.Second
	maxCommands   = 100_000
)

// shell runs a script to determine which ipvsadm commands it would run. No program is started, and no file is read or written: ipvsadm
// changes a table in memory, and all other programs succeed without output.
type shell struct {
	source *importer.Source
	text   string
	file   *syntax.File

	mu       sync.Mutex // protects everything below: a script may have commands in the background
	table    *table
	commands int
	ran      map[uint]bool // the lines of ipvsadm commands
	within   uint          // the line of a command that runs another script, 0 outside of one
}

// script runs a script as at boot, and otherwise with the arguments that it expects.
func (t *table) script(source *importer.Source) error {
	s := shell{source: source, text: strings.Join(source.Lines, "\n")}
	var err error
	if s.file, err = syntax.NewParser().Parse(strings.NewReader(s.text), source.Name); err != nil {
		return fmt.Errorf("%w (read as a shell script)", err)
	}
	loops := s.cutLoops()
	for _, args := range append([][]string{{"start"}, nil}, s.choices()...) {
		s.table, s.commands, s.ran = newTable(), 0, make(map[uint]bool)
		if err := s.run(args); err != nil {
			return err
		}
		if len(s.table.services) > 0 {
			break
		}
	}
	*t = *s.table
	t.report = append(t.report, loops...)
	t.report = append(t.report, s.skipped()...)
	slices.SortStableFunc(t.report, func(a, b importer.Note) int { return a.Line - b.Line })
	t.report = t.report.Compact()
	return nil
}

func (s *shell) run(args []string) error {
	ctx, cancel := context.WithTimeout(context.Background(), scriptTimeout)
	defer cancel()
	err := s.interpret(ctx, s.file, args)
	if ctx.Err() != nil || s.commands > maxCommands {
		return fmt.Errorf("%s: the script does not end: import the output of ipvsadm -Sn instead", s.source.Name)
	}
	if status := interp.ExitStatus(0); err != nil && !errors.As(err, &status) {
		return fmt.Errorf("%s: %w", s.source.Name, err)
	}
	return nil
}

func (s *shell) interpret(ctx context.Context, file *syntax.File, args []string) error {
	r, err := interp.New(
		interp.Env(expand.ListEnviron("PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root", "USER=root", "UID=0", "EUID=0", "GID=0",
			"TMPDIR=/tmp")),
		interp.Params(append([]string{"--"}, args...)...),
		interp.StdIO(nil, io.Discard, io.Discard),
		interp.CallHandler(s.count),
		interp.ExecHandlers(func(interp.ExecHandlerFunc) interp.ExecHandlerFunc { return s.exec }),
		interp.OpenHandler(func(context.Context, string, int, os.FileMode) (io.ReadWriteCloser, error) { return nothing{}, nil }),
		interp.StatHandler(func(_ context.Context, name string, _ bool) (fs.FileInfo, error) { return stat(name) }),
		interp.AccessHandler(func(_ context.Context, name string, _ interp.AccessMode) error { _, err := stat(name); return err }),
		interp.ReadDirHandler2(func(context.Context, string) ([]fs.DirEntry, error) { return nil, nil }),
		interp.ProcSubstHandler(func(context.Context, syntax.ProcOperator) (*interp.ProcSubstFile, error) {
			return nil, errors.New("process substitution is not supported")
		}),
	)
	if err != nil {
		return err
	}
	return r.Run(ctx, file)
}

func (s *shell) count(_ context.Context, args []string) ([]string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.commands++; s.commands > maxCommands {
		return nil, interp.Fatal(1, errors.New("too many commands"))
	}
	return args, nil
}

var (
	// prefixes are programs that run another program named in their arguments.
	prefixes = []string{"sudo", "doas", "env", "nohup", "exec", "time", "timeout", "nice", "ip", "nsenter", "docker", "podman", "kubectl"}
	// commands are the programs that are emulated.
	commands = []string{"ipvsadm", "ipvsadm-restore", "grep", "egrep", "cat", "seq", "id", "sh", "bash"}
)

// exec emulates a program.
func (s *shell) exec(ctx context.Context, args []string) error {
	hc := interp.HandlerCtx(ctx)
	if slices.Contains(prefixes, path.Base(args[0])) {
		if i := slices.IndexFunc(args, func(a string) bool { return slices.Contains(commands, path.Base(a)) }); i > 0 {
			args = args[i:]
		}
	}
	if text := args[len(args)-1]; strings.Contains(text, "ipvsadm ") && s.within == 0 { // as of sh -c, or ssh
		return s.nested(ctx, text, hc.Pos.Line())
	}
	switch path.Base(args[0]) {
	case "ipvsadm":
		return s.ipvsadm(&hc, args[1:])
	case "ipvsadm-restore":
		return s.ipvsadm(&hc, []string{"-R"})
	case "grep", "egrep", "fgrep":
		return grep(&hc, args[1:])
	case "id":
		fmt.Fprintln(hc.Stdout, "0")
	case "whoami":
		fmt.Fprintln(hc.Stdout, "root")
	case "seq":
		seq(hc.Stdout, args[1:])
	case "cat":
		if len(args) == 1 && hc.Stdin != nil {
			_, _ = io.Copy(hc.Stdout, io.LimitReader(hc.Stdin, importer.MaxFile))
		}
	}
	return nil
}

// nested runs the argument of a shell.
func (s *shell) nested(ctx context.Context, text string, line uint) error {
	file, err := syntax.NewParser().Parse(strings.NewReader(text), s.source.Name)
	if err != nil {
		return interp.ExitStatus(2)
	}
	s.within = line
	defer func() { s.within = 0 }()
	return s.interpret(ctx, file, nil)
}

func (s *shell) ipvsadm(hc *interp.HandlerContext, args []string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	line := hc.Pos.Line()
	if s.within > 0 {
		line = s.within
	}
	s.ran[line] = true
	at := importer.Place{File: s.source.Name, Line: int(line)}
	if len(args) > 0 && (args[0] == "-R" || args[0] == "--restore") {
		return s.restore(hc, at)
	}
	if !s.table.run(args, at, "ipvsadm "+strings.Join(args, " ")) {
		return interp.ExitStatus(1)
	}
	for i := range s.table.services { // for grep, in case it is a list
		svc := &s.table.services[i]
		fmt.Fprintln(hc.Stdout, svc.Key)
		for _, d := range svc.RealServers {
			fmt.Fprintln(hc.Stdout, "  ->", d.DestKey)
		}
	}
	return nil
}

func (s *shell) restore(hc *interp.HandlerContext, at importer.Place) error {
	var text []byte
	if hc.Stdin != nil {
		text, _ = io.ReadAll(io.LimitReader(hc.Stdin, importer.MaxFile))
	}
	if len(text) == 0 {
		s.table.report = append(s.table.report, importer.Note{Place: at, Outcome: importer.NotTranslated, What: "ipvsadm -R",
			Why: "import the file that it reads"})
	}
	for line := range strings.Lines(string(text)) {
		if words := strings.Fields(line); len(words) > 0 {
			s.table.run(words, at, line)
		}
	}
	return nil
}

// grep finds a pattern in its standard input.
func grep(hc *interp.HandlerContext, args []string) error {
	i := slices.IndexFunc(args, func(a string) bool { return !strings.HasPrefix(a, "-") })
	if i < 0 || hc.Stdin == nil || i != len(args)-1 {
		return interp.ExitStatus(1)
	}
	flags := strings.Join(args[:i], "")
	re, err := regexp.Compile(args[i])
	if err != nil {
		re = regexp.MustCompile(regexp.QuoteMeta(args[i]))
	}
	text, _ := io.ReadAll(io.LimitReader(hc.Stdin, importer.MaxFile))
	found := 0
	for line := range strings.Lines(string(text)) {
		if re.MatchString(line) != strings.Contains(flags, "v") {
			found++
			if !strings.ContainsAny(flags, "qc") {
				_, _ = io.WriteString(hc.Stdout, line)
			}
		}
	}
	if strings.Contains(flags, "c") {
		fmt.Fprintln(hc.Stdout, found)
	}
	if found == 0 {
		return interp.ExitStatus(1)
	}
	return nil
}

// seq prints the numbers from the first to the last argument.
func seq(w io.Writer, args []string) {
	n := make([]int, 0, 3)
	for _, a := range args {
		v, err := strconv.Atoi(a)
		if err != nil {
			return
		}
		n = append(n, v)
	}
	first, step := 1, 1
	switch len(n) {
	case 0:
		return
	case 2:
		first = n[0]
	case 3:
		first, step = n[0], n[1]
	}
	for v, printed := first, 0; step > 0 && v <= n[len(n)-1] && printed < 65536; v, printed = v+step, printed+1 {
		fmt.Fprintln(w, v)
	}
}

// cutLoops removes endless loops, which monitor real servers. It returns a note for each ipvsadm command in them.
func (s *shell) cutLoops() (notes importer.Report) {
	syntax.Walk(s.file, func(n syntax.Node) bool {
		stmt, ok := n.(*syntax.Stmt)
		if !ok {
			return true
		}
		loop, ok := stmt.Cmd.(*syntax.WhileClause)
		if !ok || !s.sleeps(loop) {
			return true
		}
		for _, call := range s.calls(loop) {
			notes = append(notes, s.note(call, importer.NotTranslated, "it is in a loop that monitors the servers: use checks: instead"))
		}
		stmt.Cmd = &syntax.CallExpr{Args: []*syntax.Word{{Parts: []syntax.WordPart{&syntax.Lit{Value: "true"}}}}}
		return false
	})
	return notes
}

func (s *shell) sleeps(n syntax.Node) (found bool) {
	syntax.Walk(n, func(n syntax.Node) bool {
		if c, ok := n.(*syntax.CallExpr); ok && len(c.Args) > 0 && path.Base(c.Args[0].Lit()) == "sleep" {
			found = true
		}
		return !found
	})
	return found
}

// calls returns the ipvsadm commands in a part of the script that add or change something.
func (s *shell) calls(n syntax.Node) (out []*syntax.CallExpr) {
	syntax.Walk(n, func(n syntax.Node) bool {
		if c, ok := n.(*syntax.CallExpr); ok {
			i := slices.IndexFunc(c.Args, func(w *syntax.Word) bool { return path.Base(w.Lit()) == "ipvsadm" })
			if i >= 0 && i+1 < len(c.Args) && regexp.MustCompile(`^(-[AaEeR]|--(add|edit)|--restore)`).MatchString(c.Args[i+1].Lit()) {
				out = append(out, c)
			}
		}
		return true
	})
	return out
}

func (s *shell) note(c *syntax.CallExpr, o importer.Outcome, why string) importer.Note {
	from, to := c.Args[0].Pos(), c.End()
	text := strings.Join(strings.Fields(s.text[from.Offset():min(to.Offset(), uint(len(s.text)))]), " ")
	return importer.Note{Place: importer.Place{File: s.source.Name, Line: int(from.Line())}, Outcome: o, What: text, Why: why}
}

// skipped returns a note for each command that the script did not reach.
func (s *shell) skipped() (notes importer.Report) {
	for _, c := range s.calls(s.file) {
		if !s.ran[c.Pos().Line()] {
			notes = append(notes, s.note(c, importer.NotTranslated, "the script does not reach this line when it starts the service"))
		}
	}
	return notes
}

// choices returns the words that a script compares with its first argument.
func (s *shell) choices() (out [][]string) {
	syntax.Walk(s.file, func(n syntax.Node) bool {
		if c, ok := n.(*syntax.CaseClause); ok {
			for _, item := range c.Items {
				for _, p := range item.Patterns {
					if word := p.Lit(); word != "" && len(out) < 20 {
						out = append(out, []string{word})
					}
				}
			}
		}
		return true
	})
	return out
}

// nothing is an empty file that accepts all writes.
type nothing struct{}

func (nothing) Read([]byte) (int, error)    { return 0, io.EOF }
func (nothing) Write(b []byte) (int, error) { return len(b), nil }
func (nothing) Close() error                { return nil }

// there describes an existing file.
type there string

func (t there) Name() string     { return path.Base(string(t)) }
func (there) Size() int64        { return 1 }
func (there) Mode() fs.FileMode  { return 0o755 }
func (there) ModTime() time.Time { return time.Time{} }
func (there) IsDir() bool        { return false }
func (there) Sys() any           { return nil }

// stat finds programs and kernel files, but no locks, state or configuration files.
func stat(name string) (fs.FileInfo, error) {
	for _, dir := range []string{"/bin/", "/sbin/", "/usr/", "/proc/", "/sys/", "/dev/"} {
		if strings.HasPrefix(name, dir) {
			return there(name), nil
		}
	}
	return nil, fs.ErrNotExist
}
