package uml

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// newRoot is where the guest's root is prepared.
const newRoot = "/tmp/root"

// mountRoot shows the host's files at newRoot, without changing them. modules is the directory of the kernel's modules.
func mountRoot(modules string) error {
	if err := insertModule(modules, "overlay"); err != nil {
		return err
	}
	sample, err := filepath.EvalSymlinks(filepath.Join(modules, "modules.dep")) // an absolute link would lead out of the overlay
	if err != nil {
		return err
	}
	if err := unix.Mount("tmpfs", "/tmp", "tmpfs", 0, "mode=1777,size=90%"); err != nil {
		return fmt.Errorf("failed to mount a tmpfs: %w", err)
	}
	for _, d := range []string{"/tmp/upper", "/tmp/work", newRoot} {
		if err := os.Mkdir(d, 0o755); err != nil {
			return err
		}
	}
	if err := unix.Mount("overlay", newRoot, "overlay", 0, "lowerdir=/,upperdir=/tmp/upper,workdir=/tmp/work"); err != nil {
		return fmt.Errorf("failed to mount a writable layer over the host's files: %w", err)
	}
	// In Linux 5.10, hostfs derives the host's path from the overlay's directory entry, so no file can be opened through an overlay.
	if f, err := os.Open(filepath.Join(newRoot, sample)); err == nil {
		return f.Close()
	}
	if err := unix.Unmount(newRoot, 0); err != nil {
		return fmt.Errorf("failed to unmount the writable layer: %w", err)
	}
	return mirrorRoot()
}

// hostRoot has the host's files, read-only, in a root without an overlay.
const hostRoot = "/.host"

// writable are the directories in which such a root accepts new files.
var writable = []string{"/etc", "/mnt", "/root", "/tmp", "/usr", "/usr/lib", "/usr/lib/modules", "/var", "/var/lib", "/var/log", "/var/tmp"}

// isDrovers reports whether a path belongs to an installation of Drover on the host. The guest's daemons write there.
func isDrovers(path string) bool {
	return strings.HasPrefix(path+"/", "/etc/drover/") || strings.HasPrefix(path+"/", "/var/lib/drover/")
}

// mirrorRoot builds newRoot in a tmpfs, from mounts of the host's directories and links to their entries.
func mirrorRoot() error {
	if err := unix.Mount("tmpfs", newRoot, "tmpfs", 0, "mode=755,size=90%"); err != nil {
		return fmt.Errorf("failed to mount a tmpfs: %w", err)
	}
	if err := bind("/", newRoot+hostRoot); err != nil {
		return err
	}
	return mirrorDir("/")
}

func bind(from, to string) error {
	if err := os.Mkdir(to, 0o755); err != nil {
		return err
	}
	if err := unix.Mount(from, to, "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("failed to mount %s: %w", from, err)
	}
	return nil
}

// mirrorDir fills a directory of newRoot.
func mirrorDir(dir string) error {
	entries, _ := os.ReadDir(newRoot + hostRoot + dir) // a directory that this user cannot read stays empty
	for _, e := range entries {
		if err := mirrorEntry(filepath.Join(dir, e.Name()), e); err != nil {
			return err
		}
	}
	return nil
}

func mirrorEntry(path string, e os.DirEntry) error {
	from, to := newRoot+hostRoot+path, newRoot+path
	if target, err := os.Readlink(from); err == nil {
		return os.Symlink(target, to)
	}
	switch {
	case e.IsDir() && (slices.Contains(writable, path) || isDrovers(path)):
		if err := os.Mkdir(to, 0o755); err != nil {
			return err
		}
		if info, err := e.Info(); err == nil {
			_ = os.Chmod(to, info.Mode()) // the directory was just created
		}
		return mirrorDir(path)
	case e.IsDir() && filepath.Dir(path) == "/":
		return bind(from, to)
	case e.Type().IsRegular() && (filepath.Dir(path) == "/etc" || isDrovers(path)): // copied, so that the guest can change them
		content, err := os.ReadFile(from)
		if info, statErr := e.Info(); err == nil && statErr == nil {
			return os.WriteFile(to, content, info.Mode().Perm())
		}
	}
	target, err := filepath.Rel(filepath.Dir(to), from)
	if err != nil {
		return err
	}
	return os.Symlink(target, to)
}
