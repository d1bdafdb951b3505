package main

import (
	"strings"
	"testing"
	"testing/fstest"
)

// source returns a tree with a file in each directory. Single quotes represent backquotes.
func source(dirs map[string]string) fstest.MapFS {
	files := make(fstest.MapFS)
	for dir, text := range dirs {
		files[dir+"/x.go"] = &fstest.MapFile{Data: []byte("package x\n" + strings.ReplaceAll(text, "'", "`"))}
	}
	return files
}

func TestLostFields(t *testing.T) {
	const (
		imports = `import "` + module + `daemon"` + "\n"
		status  = `type Status struct { Name string 'json:"name"'; VIPs []*daemon.VIP 'json:"vips,omitempty"' }` + "\n"
		vip     = `type VIP struct { Name string 'json:"name"'; Role int 'json:"role"' }` + "\n"
		role    = `type VIP struct { Role int 'json:"role"' }` + "\n"
		private = `type note struct { Text string 'json:"text"' }` + "\n"
		lost    = "removed: field of daemon.VIP: name\n"
	)
	old := source(map[string]string{"api": imports + status, "daemon": vip + private})
	for _, tc := range []struct {
		name string
		dirs map[string]string
		want string
	}{
		{"unchanged, without a private type", map[string]string{"api": status, "daemon": vip}, ""},
		{"moved and renamed", map[string]string{"admin": status + strings.ReplaceAll(vip, "VIP", "Address")}, ""},
		{"embedded", map[string]string{"api": imports + status + `type V struct { *daemon.VIP; N int 'json:"name"' }`, "daemon": role}, ""},
		{"a name that another type has too", map[string]string{"api": status, "daemon": role}, lost},
		{"only in the client", map[string]string{"api": status, "daemon": role, "client": vip}, lost},
		{"hidden", map[string]string{"api": status, "daemon": strings.Replace(vip, `"name"`, `"-"`, 1)}, lost},
	} {
		var got strings.Builder
		if err := run(&got, old, source(tc.dirs), []string{"api"}); err != nil || got.String() != tc.want {
			t.Errorf("%s: got %q, %v, want %q", tc.name, got.String(), err, tc.want)
		}
	}
	if err := run(new(strings.Builder), old, old, []string{"moved"}); err == nil {
		t.Error("a directory without types passes")
	}
}
