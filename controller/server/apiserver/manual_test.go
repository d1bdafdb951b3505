package apiserver_test

import (
	"context"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/kernel/kerneltest"
	"github.com/drover-lb/drover/controller/server/apiserver"
	"github.com/drover-lb/drover/controller/server/page"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// The commands of docs/automation.md work as written, while the first of their two directors is down.
//
//test:heavy
func TestAutomationManual(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long")
	}
	dir, down, up := t.TempDir(), nettest.Free(t).String(), nettest.Free(t)
	build := exec.CommandContext(t.Context(), "go", "build", "-tags", "urfave_cli_no_docs", "-ldflags=-s -w", "-o", dir, "../../../cmd/drover")
	build.Env = append(os.Environ(), "CGO_ENABLED=0") // as the Makefile does, whose compiled packages are in the cache
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	text := strings.NewReplacer(`"10.0.0.11:9443"`, `"`+up.String()+`"`, "10.0.0.11:9443", down, "10.0.0.12:9443", up.String(),
		"IP:10.0.0.12", "IP:"+up.Addr().String(), "/etc/drover", dir).Replace(filetest.Read(t, "../../../docs/automation.md"))
	blocks := make(map[string][]string)
	for _, m := range regexp.MustCompile("(?s)```(\\w+)\n(.*?)```").FindAllStringSubmatch(text, -1) {
		blocks[m[1]] = append(blocks[m[1]], m[2])
	}
	shell := func(script string, want ...string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "sh", "-exc", script)
		cmd.Dir, cmd.Env = dir, []string{"PATH=" + dir + ":" + os.Getenv("PATH")}
		out, err := cmd.CombinedOutput()
		for _, w := range append(want, "") {
			if err != nil || !strings.Contains(string(out), w) {
				t.Fatalf("%v, want %q:\n%.6000s", err, w, out)
			}
		}
	}

	shell(blocks["sh"][0])
	d := apiserver.RunningOn(t, dir, "director: {interface: eth0, socket: \"\"}\n"+blocks["yaml"][0]+"  listen: \"\"\n"+siteText,
		kerneltest.New("lo", "eth0"))
	file, err := spec.Load(filepath.Join(dir, "d.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	runtest.Start(t, func(ctx context.Context) {
		page.New(d, http.NotFoundHandler(), slog.New(slog.DiscardHandler)).Run(ctx, file.HTTP)
	})
	polltest.Until(t, "the page listens", func() bool {
		res, err := http.Get("http://" + up.String())
		return err == nil && res.Body.Close() == nil
	})
	filetest.Write(t, filepath.Join(dir, "site.yaml"), strings.Replace(siteText, "10.0.0.21", "10.0.0.22", 1))
	shell(strings.Join(blocks["sh"][1:], "")+"drover --token-file pipeline.token history",
		"10.0.0.22", `"changed": true`, "pipeline@127.", "web/web1 is drained", "deploy@127.")

	// fails STATUS COMMAND... expects an exit status.
	exports, _, _ := strings.Cut(blocks["sh"][1], "drover validate")
	shell(exports+`fails() { want=$1; shift; got=0; "$@" || got=$?; [ $got = $want ]; }
		for command in status "list --cluster" "top -n 1" events checks members diff save timeouts "explain web" "diff site.yaml"; do
			drover $command >/dev/null || [ "$command" = diff ]
		done
		fails 2 drover keys list
		fails 2 drover restart
		fails 2 drover maintenance on
		fails 2 drover --director ./none.sock --token-file deploy.token status
		fails 3 drover --ca-file "" status
		fails 1 drover token admin pipeline pipeline.token
		drover token -o json viewer vera vera.token | grep '"user": "viewer vera sha256 '
		unset DROVER_TOKEN_FILE
		fails 2 drover status
		export DROVER_TOKEN=$(cat deploy.token)
		drover drain -t 192.0.2.10:80 -r 10.0.0.11 --deadline 1m
		fails 1 drover drain both
		fails 1 drover apply -f site.yaml
		fails 1 drover server edit -w 5 web web1
		fails 1 drover save`,
		"does not work over HTTPS", "applies to one director", "with --ca-file", "in the service db, which also has this server")
}
