package program

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
)

// searchPath is the PATH that programs get.
const searchPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// ErrNoInterpreter is the cause of an [Obstacle] for an executable file that only a shell would run.
var ErrNoInterpreter = errors.New("it does not begin with a line such as #!/bin/sh")

var (
	errNotFound      = errors.New("program not found on this host")
	errNotExecutable = errors.New("it is not executable on this host")
)

// Obstacle is the reason why a command cannot start.
type Obstacle struct {
	Path string // of the program
	Err  error
}

func (o *Obstacle) Error() string { return o.Path + ": " + o.Err.Error() }
func (o *Obstacle) Unwrap() error { return o.Err }

// FindObstacle returns why a command cannot start on this host as a user; nil if it can. It runs nothing. An empty user means the
// current one. If the command only passes a program to env or sh, that program is examined.
func FindObstacle(argv []string, user string) *Obstacle {
	var cred *syscall.Credential
	if user != "" {
		var err error
		cred, err = Credential(user, true)
		if err != nil {
			return &Obstacle{argv[0], fmt.Errorf("its user %s does not exist on this host", user)}
		}
	}
	path, err := Wrapped(argv), error(nil)
	switch {
	case path == "":
		path = argv[0]
		err = startable(lookPath(path), cred)
	case argv[0] == shell && argv[1] == path:
		err = accessible(path, cred, 4)
	default:
		err = startable(lookPath(path), cred)
		if errors.Is(err, ErrNoInterpreter) { // env and sh fall back to a shell
			err = nil
		}
	}
	if err != nil {
		return &Obstacle{path, err}
	}
	return nil
}

const shell = "/bin/sh"

var execLine = regexp.MustCompile(`^exec '(/[^']*)'(?: '([^']*)'(?: |$))?`)

// Wrapped returns the program of "/usr/bin/env PROGRAM", "/bin/sh FILE" or "/bin/sh -c exec 'PROGRAM'"; "" for other commands.
func Wrapped(argv []string) string {
	switch {
	case len(argv) < 2:
	case argv[0] == "/usr/bin/env" && strings.IndexByte(argv[1], '-') != 0 && !strings.Contains(argv[1], "="):
		return argv[1]
	case argv[0] == shell && filepath.IsAbs(argv[1]):
		return argv[1]
	case argv[0] == shell && argv[1] == "-c" && len(argv) > 2:
		if m := execLine.FindStringSubmatch(argv[2]); m != nil {
			if inner := Wrapped(m[1:]); inner != "" {
				return inner
			}
			return m[1]
		}
	}
	return ""
}

// lookPath returns the file for a program name without a slash, or otherwise the name itself.
func lookPath(name string) string {
	if strings.Contains(name, "/") {
		return name
	}
	for dir := range strings.SplitSeq(searchPath, ":") {
		if path := filepath.Join(dir, name); accessible(path, nil, 1) == nil {
			return path
		}
	}
	return "/usr/bin/" + name
}

// startable returns why execve(2) would fail for a file.
func startable(path string, cred *syscall.Credential) error {
	if err := accessible(path, cred, 1); err != nil {
		return err
	}
	f, err := os.Open(path)
	if err != nil {
		return nil //nolint:nilerr // it may be executable without being readable
	}
	defer f.Close()
	head := make([]byte, 256)
	n, _ := f.Read(head)
	if bytes.HasPrefix(head[:n], []byte("\x7fELF")) {
		return nil
	}
	line, _, _ := strings.Cut(string(head[:n]), "\n")
	line, marked := strings.CutPrefix(line, "#!")
	words := strings.FieldsFunc(line, func(r rune) bool { return r == ' ' || r == '\t' }) // the kernel keeps a CR
	if !marked || len(words) == 0 {
		return ErrNoInterpreter
	}
	if accessible(words[0], cred, 1) != nil {
		return fmt.Errorf("its interpreter %q cannot be run on this host", words[0])
	}
	return nil
}

// accessible returns why a user cannot read (bit 4) or execute (bit 1) a regular file, according to the modes along its path.
func accessible(path string, cred *syscall.Credential, bit fs.FileMode) error {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return errNotFound
	case err != nil:
		return fmt.Errorf("%w on this host", errors.Unwrap(err))
	case !info.Mode().IsRegular(), info.Mode()&(bit*0o111) == 0:
		return errNotExecutable
	}
	for ; cred != nil && cred.Uid != 0 && len(path) > 1; path, bit = filepath.Dir(path), 1 {
		if info, err := os.Stat(path); err == nil && !permits(info, cred, bit) {
			return fmt.Errorf("the mode of %s denies its user access on this host", path)
		}
	}
	return nil
}

func permits(info fs.FileInfo, cred *syscall.Credential, bit fs.FileMode) bool {
	owner := info.Sys().(*syscall.Stat_t)
	switch {
	case owner.Uid == cred.Uid:
		bit <<= 6
	case owner.Gid == cred.Gid || slices.Contains(cred.Groups, owner.Gid):
		bit <<= 3
	}
	return info.Mode()&bit != 0
}
