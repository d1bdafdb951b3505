// Package memlimit determines how much memory a process may use.
package memlimit

import (
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Of returns the lowest of the host's memory and the limits of the process's control group and its ancestors, in bytes. root is the root
// of the file system. The result is 0 if none of them can be read.
func Of(root fs.FS) int64 {
	var limits []int64
	read := func(name string) string {
		b, _ := fs.ReadFile(root, name) // which files exist depends on the host
		return strings.TrimSpace(string(b))
	}
	add := func(text string, unit int64) {
		if n, err := strconv.ParseInt(text, 10, 64); err == nil && n > 0 {
			limits = append(limits, n*unit)
		}
	}
	if words := strings.Fields(read("proc/meminfo")); len(words) > 1 && words[0] == "MemTotal:" {
		add(words[1], 1<<10)
	}
	for line := range strings.SplitSeq(read("proc/self/cgroup"), "\n") {
		parts := strings.SplitN(line, ":", 3) // ID, controllers, path
		mount, files := "sys/fs/cgroup", []string{"memory.max", "memory.high"}
		switch {
		case len(parts) < 3:
			continue
		case slices.Contains(strings.Split(parts[1], ","), "memory"): // version 1
			mount, files = "sys/fs/cgroup/memory", []string{"memory.limit_in_bytes"}
		case parts[1] != "":
			continue
		}
		// A container may see its own group as the root, whatever the path says.
		for dir := path.Join(mount, parts[2]); strings.HasPrefix(dir, mount); dir = path.Dir(dir) {
			for _, name := range files {
				add(read(path.Join(dir, name)), 1)
			}
		}
	}
	if len(limits) == 0 {
		return 0
	}
	return slices.Min(limits)
}
