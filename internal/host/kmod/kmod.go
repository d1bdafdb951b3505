// Package kmod finds modules in the running kernel, without loading them.
package kmod

import (
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// Present reports whether a module is loaded (/sys/module) or built in (modules.builtin in the kernel package).
func Present(name string) bool {
	if _, err := os.Stat("/sys/module/" + name); err == nil {
		return true
	}
	var system unix.Utsname
	if unix.Uname(&system) != nil {
		return false
	}
	builtin, err := os.ReadFile("/lib/modules/" + unix.ByteSliceToString(system.Release[:]) + "/modules.builtin")
	return err == nil && strings.Contains(string(builtin), "/"+name+".ko")
}

// Unloaded reports whether the kernel has modules, and one is not [Present]. A request for its feature would load it.
func Unloaded(name string) bool {
	_, err := os.Stat("/proc/modules")
	return err == nil && !Present(name)
}
