package memlimit

import (
	"testing"
	"testing/fstest"
)

func TestOf(t *testing.T) {
	for _, row := range []struct {
		name, groups, file, content string
		want                        int64
	}{
		{"host", "0::/a/b", "a/b/memory.max", "max", 1 << 20},
		{"own group", "0::/a/b", "a/b/memory.max", "1000", 1000},
		{"ancestor", "0::/a/b", "a/memory.high", "1000", 1000},
		{"other group", "0::/a/b", "a/c/memory.max", "1000", 1 << 20},
		{"container", "0::/", "memory.max", "1000", 1000},
		{"version 1", "5:cpu:/\n4:memory:/docker/x\n0::/", "memory/memory.limit_in_bytes", "1000", 1000},
		{"version 1 without a limit", "4:memory:/", "memory/memory.limit_in_bytes", "9223372036854771712", 1 << 20},
	} {
		root := fstest.MapFS{
			"proc/meminfo":              {Data: []byte("MemTotal:   1024 kB\nMemFree: 1 kB\n")},
			"proc/self/cgroup":          {Data: []byte(row.groups + "\n")},
			"sys/fs/cgroup/" + row.file: {Data: []byte(row.content + "\n")},
		}
		if got := Of(root); got != row.want {
			t.Errorf("%s: got %d, want %d", row.name, got, row.want)
		}
	}
}

func TestSockets(t *testing.T) {
	for _, row := range []struct {
		name, groups, file, content string
		want                        int // -1: they do not count
	}{
		{"no limit", "0::/a/b", "a/b/memory.max", "max", -1},
		{"own limit", "0::/a/b", "a/b/memory.max", "1000", 20},
		{"limit of an ancestor", "0::/a/b", "a/memory.high", "1000", 20},
		{"version 1", "4:memory:/", "memory/memory.limit_in_bytes", "1000", -1},
	} {
		got, measure := -1, Sockets(fstest.MapFS{
			"proc/self/cgroup":                 {Data: []byte(row.groups + "\n")},
			"sys/fs/cgroup/a/memory.stat":      {Data: []byte("anon 1\nsock 30\nshmem 2\n")},
			"sys/fs/cgroup/a/b/memory.stat":    {Data: []byte("anon 1\nsock 20\nshmem 2\n")},
			"sys/fs/cgroup/memory/memory.stat": {Data: []byte("cache 1\n")},
			"sys/fs/cgroup/" + row.file:        {Data: []byte(row.content + "\n")},
		})
		if measure != nil {
			got = measure()
		}
		if got != row.want {
			t.Errorf("%s: got %d, want %d", row.name, got, row.want)
		}
	}
}
