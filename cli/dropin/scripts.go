package dropin

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"path"
	"runtime/debug"
	"strings"

	"github.com/drover-lb/drover/internal/quoting"
	"github.com/drover-lb/drover/internal/textfile"
	"github.com/drover-lb/drover/ipvs"
)

// Main runs ipvsadm-save, ipvsadm-restore or, for any other name, ipvsadm, depending on the last element of a path.
// args has the name for messages, and the arguments. It returns the exit status. It is only suitable for a process that does
// nothing else, because it makes the garbage collector of the process wait until the heap has grown tenfold.
func Main(name string, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	// The first garbage collection would start at 40 MiB, so there is usually none. It would take a fifth of the run time.
	debug.SetGCPercent(1000)
	stderr = quoting.TerminalWriter{To: stderr}
	switch path.Base(name) {
	case "ipvsadm-save":
		return RunSave(args, stdout, stderr)
	case "ipvsadm-restore":
		return RunRestore(args, stdin, stdout, stderr)
	}
	return Run(args, stdin, stdout, stderr)
}

// RunSave implements ipvsadm-save: it prints the table as rules, with numbers for -n. It ignores arguments that are not
// options.
func RunSave(args []string, stdout, stderr io.Writer) int {
	save := []string{"ipvsadm", "-S"}
	for _, arg := range args[1:] {
		switch {
		case arg == "-n":
			save = []string{"ipvsadm", "-S", "-n"}
		case strings.HasPrefix(arg, "-"):
			fmt.Fprintf(stderr, "%s: prints the IPVS table in the form that ipvsadm-restore reads; -n: by numbers, not names\n", path.Base(args[0]))
			return 1
		}
	}
	return Run(save, strings.NewReader(""), stdout, stderr)
}

// maxBufferedRules limits the bytes of rules that must be read as a whole; that is about four million rules.
const maxBufferedRules = 256 << 20

// RunRestore implements ipvsadm-restore: it deletes all services and creates the ones in its input, where
// lines that start with # are ignored. It deletes nothing until it has read all rules, or if they are not
// text. It ignores its arguments.
func RunRestore(_ []string, stdin io.Reader, stdout, stderr io.Writer) int {
	input, err := textfile.ReadAll(stdin, "standard input", maxBufferedRules)
	if err == nil {
		input, err = textfile.DecodeLenient(input)
	}
	if err != nil {
		fmt.Fprintf(stderr, "failed to read rules: %v\n", err)
		return statusFailed
	}
	var rules []byte
	for line := range bytes.Lines(input) {
		if line[0] != '#' {
			rules = append(rules, line...)
		}
	}
	rules = append(bytes.TrimRight(rules, "\n"), '\n')
	ctx := context.Background()
	t := &tool{args: []string{"ipvsadm"}, out: stdout, errs: stderr, names: &System{}}
	if t.client, err = dial(ctx); err != nil {
		return t.refused(err)
	}
	defer t.client.Close()
	t.run(ctx, Command{Action: Clear, Change: ipvs.Flush()})
	status, _ := t.restore(ctx, bytes.NewReader(rules))
	return status
}
