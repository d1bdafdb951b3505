// Package memlimit determines how much memory a process may use.
package memlimit

import (
	"io/fs"
	"iter"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Of returns the lowest of the host's memory and the limits of the process's control group and its ancestors, in bytes. root is the root
// of the file system. The result is 0 if none of them can be read.
func Of(root fs.FS) int64 {
	limits := []int64{OfHost(root).Total}
	for dir, files := range groups(root) {
		for _, name := range files {
			limits = append(limits, positive(read(root, path.Join(dir, name))))
		}
	}
	limits = slices.DeleteFunc(limits, func(n int64) bool { return n == 0 })
	if len(limits) == 0 {
		return 0
	}
	return slices.Min(limits)
}

// groups yields the directories of the process's control group and of its ancestors, each with the names of its limits.
func groups(root fs.FS) iter.Seq2[string, []string] {
	return func(yield func(string, []string) bool) {
		for line := range strings.SplitSeq(read(root, "proc/self/cgroup"), "\n") {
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
			// A container may see its own group as the root, regardless of the path.
			for dir := path.Join(mount, parts[2]); strings.HasPrefix(dir, mount); dir = path.Dir(dir) {
				if !yield(dir, files) {
					return
				}
			}
		}
	}
}

func read(root fs.FS, name string) string {
	b, _ := fs.ReadFile(root, name) // which files exist depends on the host
	return strings.TrimSpace(string(b))
}

// positive parses a number. It returns 0 for anything else, such as "max".
func positive(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return 0
	}
	return max(n, 0)
}
