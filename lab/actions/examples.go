package actions

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/examples"
	"github.com/drover-lb/drover/internal/cmdline"
)

// exampleNames lists the built-in labs.
func exampleNames() []string {
	entries, err := examples.Files.ReadDir(".")
	if err != nil {
		return nil
	}
	var out []string
	for _, e := range entries {
		if _, err := fs.Stat(examples.Files, e.Name()+"/lab.yaml"); err == nil {
			out = append(out, e.Name())
		}
	}
	return out
}

// unpackExample writes a built-in lab to a temporary directory, unless a directory of that name exists. remove is never nil.
func unpackExample(name string) (dir string, remove func(), err error) {
	remove = func() {}
	if _, err := os.Stat(name); !errors.Is(err, fs.ErrNotExist) {
		return name, remove, nil
	}
	base, names := strings.TrimPrefix(filepath.ToSlash(filepath.Clean(name)), "examples/"), exampleNames()
	if !slices.Contains(names, base) {
		return "", remove, cli.Exit(fmt.Sprintf("lab run: there is neither a directory nor a built-in lab %q%s", name, cmdline.DidYouMean(base, names)), 2)
	}
	of, err := fs.Sub(examples.Files, base)
	if err != nil {
		return "", remove, err
	}
	tmp, err := os.MkdirTemp("", "drover-example-")
	if err != nil {
		return "", remove, err
	}
	remove = func() { os.RemoveAll(tmp) }
	dir = filepath.Join(tmp, base)
	if err := os.CopyFS(dir, of); err != nil {
		remove()
		return "", func() {}, err
	}
	return dir, remove, nil
}
