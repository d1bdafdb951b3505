//go:build kernel

package main

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// Only d1 lists the second command. Each command creates a file that names the process of its director.
func TestUnlistedCommandNeverRuns(t *testing.T) {
	c, dir := newThreeDirectors(t), t.TempDir()
	command := func(name string) string {
		return fmt.Sprintf(`command: [/bin/sh, -c, ": >%s/%s.$PPID"], user: root`, dir, name)
	}
	ran := func(name string, i int) bool {
		_, err := os.Stat(fmt.Sprintf("%s/%s.%d", dir, name, c.running[i].Cmd.Process.Pid))
		return err == nil
	}
	site := func(weight int, commands ...string) admin.Change {
		checks := "checks: [{type: script, timeout: 20s, " + strings.Join(commands, "}, {type: script, timeout: 20s, ") + "}], scheduler"
		return admin.Change{Force: true, Content: strings.Replace(weightSite(weight), "scheduler", checks, 1)}
	}
	until := func(what string, ok func() bool) { t.Helper(); c.hosts[0].eventually(what, time.Minute, ok) }
	listed, unlisted := command("listed"), command("unlisted")
	for i, list := range []string{listed + "}, {" + unlisted, listed, listed} {
		path := c.hosts[i].config
		filetest.Write(t, path, strings.Replace(filetest.Read(t, path), "interface: eth0", "interface: eth0, script_commands: [{"+list+"}]", 1))
	}
	var applied admin.Changed
	apply := func(i int, change admin.Change) {
		t.Helper()
		change.Content += "sources: [{name: app, addresses: [192.0.2.128/28]}]\n"
		until("promotion and change", func() bool {
			return c.do(i, http.MethodPost, "/v1/handover", map[string]string{"to": fmt.Sprint("d", i+1)}, nil) == nil &&
				c.do(i, http.MethodPut, "/v1/spec", change, &applied) == nil
		})
	}
	expectBlocked := func(path string) {
		t.Helper()
		until(path, func() bool {
			var v admin.Verdict
			checked := ran("listed", 1) && c.table(1, 1) == ""
			return checked && c.do(1, http.MethodGet, "/v1/verdict", nil, &v) == nil &&
				slices.ContainsFunc(v.Problems, func(p problem.Problem) bool { return p.Is(problem.ChecksCannotRun) && p.Node == "d2" })
		})
		if ran("unlisted", 1) {
			t.Fatalf("the command has run after %s", path)
		}
	}
	c.start(0, 1, 2)
	apply(0, site(1, listed, unlisted))
	first := applied.Version
	until("d1 runs what it lists", func() bool { return ran("unlisted", 0) })
	expectBlocked("replication")
	c.running[1].Stop(syscall.SIGTERM)
	c.start(1)
	expectBlocked("a start from disk")
	apply(1, site(2, listed, unlisted)) // d2 is eligible, and accepts other changes
	apply(1, site(2, listed))
	for _, q := range []struct {
		method, path, want string
		change             admin.Change
	}{
		{http.MethodPut, "/v1/spec", "script_commands", site(2, unlisted)},
		{http.MethodPut, "/v1/spec", "script_commands", site(2, strings.Replace(listed, "]", ", more]", 1))},
		{http.MethodPut, "/v1/spec", "script_commands", site(2, strings.Replace(listed, "user: root", "user: daemon", 1))},
		{http.MethodPost, "/v1/history/" + first + "/rollback", "script_commands", admin.Change{Force: true}},
		{http.MethodPut, api.GetSource.Path(api.With("name", "app")), "type script", site(2, unlisted)},
	} {
		if err := c.do(1, q.method, q.path, q.change, nil); err == nil || !strings.Contains(err.Error(), q.want) {
			t.Errorf("%s with %s: %v", q.path, q.change.Content, err)
		}
	}
	if ran("unlisted", 1) || ran("unlisted", 2) {
		t.Error("the command has run")
	}
}
