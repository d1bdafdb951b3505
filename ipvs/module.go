package ipvs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Module is the kernel module that implements IPVS.
const Module = "ip_vs"

func schedulerModule(name string) string { return "ip_vs_" + name }
func peModule(name string) string        { return "ip_vs_pe_" + name }

func missingModule(what, name, module string) string {
	return fmt.Sprintf("the kernel has no %s %q: module %s is missing%s", what, name, module, packageHint())
}

// packageHint names the package that may contain a module that the distribution does not install with its kernel.
var packageHint = sync.OnceValue(func() string {
	b, err := os.ReadFile("/etc/os-release")
	var u unix.Utsname
	if err != nil || unix.Uname(&u) != nil {
		return ""
	}
	if name := extraModules(string(b)); name != "" {
		return fmt.Sprintf(" (package %s-%s has the less common ones)", name, unix.ByteSliceToString(u.Release[:]))
	}
	return ""
})

// extraModules returns the name of the package with a distribution's less common kernel modules, without the kernel
// release; "" if there is none. osRelease is the content of os-release(5).
func extraModules(osRelease string) string {
	for line := range strings.Lines(osRelease) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		if key != "ID" && key != "ID_LIKE" {
			continue
		}
		for _, id := range strings.Fields(strings.Trim(value, `"'`)) {
			switch id {
			case "rhel", "fedora", "centos":
				return "kernel-modules-extra"
			case "ubuntu":
				return "linux-modules-extra"
			}
		}
	}
	return ""
}

// moduleLoaded reports whether the kernel lists the module. It does not list built-in ones.
func moduleLoaded(module string) bool {
	_, err := os.Stat("/sys/module/" + module)
	return err == nil
}

// ErrModule means that a kernel module that IPVS needs is unavailable.
type ErrModule struct {
	What   string // "scheduler", "persistence engine" or "IPVS"
	Name   string // mh, sip
	Module string // ip_vs_mh
	Err    error  // the error of modprobe
}

func (e *ErrModule) Error() string {
	what := e.What
	if e.Name != "" {
		what = fmt.Sprintf("%s %q", e.What, e.Name)
	}
	return fmt.Sprintf("the kernel has no %s: module %s cannot be loaded: %v%s", what, e.Module, e.Err, packageHint())
}

func (e *ErrModule) Unwrap() error { return e.Err }

// LoadScheduler loads the module of a scheduler (ip_vs_NAME) unless it is loaded. Otherwise the kernel loads the module itself when a
// service is added, but keeps the whole table locked meanwhile. If ctx has ended, LoadScheduler only checks whether the module is loaded.
//
// The error is an [*ErrModule]. modprobe may be missing on systems with a built-in scheduler, so callers that do not depend on this check
// may ignore the error and let the kernel decide.
func LoadScheduler(ctx context.Context, name string) error {
	if name == "none" { // the kernel's word for no scheduler
		return nil
	}
	if !moduleWord(name) {
		return fmt.Errorf("scheduler (%q) must be 1 to 15 of a-z, 0-9 and _", name)
	}
	return load(ctx, "scheduler", name, schedulerModule(name))
}

// LoadPE loads the module of a persistence engine (ip_vs_pe_NAME) unless it is loaded.
func LoadPE(ctx context.Context, name string) error {
	if !moduleWord(name) {
		return fmt.Errorf("persistence engine (%q) must be 1 to 15 of a-z, 0-9 and _", name)
	}
	return load(ctx, "persistence engine", name, peModule(name))
}

func load(ctx context.Context, what, name, module string) error {
	if moduleLoaded(module) {
		return nil
	}
	if err := modprobe(ctx, module); err != nil {
		return &ErrModule{What: what, Name: name, Module: module, Err: err}
	}
	return nil
}

// modprobe runs modprobe, limited by ctx and DefaultTimeout.
func modprobe(ctx context.Context, module string) error {
	path, err := exec.LookPath("modprobe")
	for _, p := range []string{"/sbin/modprobe", "/usr/sbin/modprobe"} { // not in an ordinary user's PATH
		if err == nil {
			break
		}
		path, err = exec.LookPath(p)
	}
	if err != nil {
		return errors.New("modprobe is not installed (Debian package kmod)")
	}
	ctx, cancel := context.WithTimeout(ctx, DefaultTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, path, module)
	cmd.WaitDelay = 100 * time.Millisecond
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	err = cmd.Run()
	if ctx.Err() != nil {
		return fmt.Errorf("%s %s: %w", path, module, context.Cause(ctx))
	}
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) { // modprobe has succeeded, even if its output was not read in time
		if text := strings.Join(strings.Fields(out.String()), " "); text != "" {
			return errors.New(text)
		}
		return fmt.Errorf("%s %s: %w", path, module, err)
	}
	return nil
}
