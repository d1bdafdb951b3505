package uml

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// Package is the name of the Debian package with the kernel.
const Package = "user-mode-linux"

// Kernel is a user-mode Linux kernel on disk.
type Kernel struct {
	Binary  string // the linux.uml program
	Modules string // directory with one subdirectory of modules per release
	Release string // for example 6.1.176; the only release below Modules
}

// ErrNoKernel is returned if no user-mode Linux kernel was found.
var ErrNoKernel = errors.New("no user-mode Linux kernel found")

// UnpackDir is the default directory for [Fetch], below the user's cache directory.
func UnpackDir() string {
	if d := os.Getenv("DROVER_UML"); d != "" {
		return d
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = filepath.Join(os.TempDir(), fmt.Sprintf("drover-%d", os.Getuid()))
	}
	return filepath.Join(cache, "drover", "uml")
}

// nextToProgram returns the directory to which `make` unpacks the kernel: uml, next to the programs that it builds.
func nextToProgram() string {
	self, err := os.Executable()
	if err != nil {
		return UnpackDir()
	}
	return filepath.Join(filepath.Dir(self), "uml")
}

// Find returns the first kernel that it finds below dirs, [UnpackDir], the directory uml next to this program, and the root of this system.
func Find(dirs ...string) (Kernel, error) {
	roots := append(append([]string{}, dirs...), UnpackDir(), nextToProgram(), "/")
	for _, root := range roots {
		k, err := at(root)
		if err == nil {
			return k, nil
		}
	}
	return Kernel{}, fmt.Errorf("%w: run `drover lab kernel` to unpack Debian's package %s into %s (needs no root), or install it: apt-get install %s",
		ErrNoKernel, Package, UnpackDir(), Package)
}

func at(root string) (Kernel, error) {
	root, err := filepath.Abs(root) // the guest starts in another directory
	if err != nil {
		return Kernel{}, err
	}
	k := Kernel{Binary: filepath.Join(root, "usr/bin/linux.uml"), Modules: filepath.Join(root, "usr/lib/uml/modules")}
	st, err := os.Stat(k.Binary)
	if err != nil {
		return k, err
	}
	if st.Mode()&0o111 == 0 {
		return k, fmt.Errorf("%s is not executable", k.Binary)
	}
	releases, err := filepath.Glob(filepath.Join(k.Modules, "*", "modules.dep"))
	if err != nil || len(releases) != 1 {
		return k, fmt.Errorf("expected the modules of one kernel release below %s, found %d", k.Modules, len(releases))
	}
	k.Release = filepath.Base(filepath.Dir(releases[0]))
	return k, nil
}
