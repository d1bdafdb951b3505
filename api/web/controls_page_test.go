//go:build soak

package web

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

//test:page-test
func TestSkipLink(t *testing.T) {
	b := newBrowser(t, false)
	for kind, row := range map[string]string{"director": "web2", "distributor": "a1"} {
		b.openAsOperator(New(healthyDaemon(t, kind)), nettest.Free(t), 1280)
		b.press(tab)
		b.awaitText(":focus", "Skip to content")
		b.press(enter)
		b.Await("return `(${document.activeElement.id}${location.hash})`", "(main)")
		b.awaitText("#main", row)
	}
}

// On a phone, a dialog fits the screen. A change that is in progress cannot be cancelled, and an uncertain outcome is not called a failure.
//
//test:page-test
func TestDialogOfASlowChange(t *testing.T) {
	long, finish := "<b>"+strings.Repeat("2001:db8:1000:2000", 5), make(chan struct{})
	o := healthyDaemon(t, "director")
	o.Change = func(ctx context.Context, _ string, request json.RawMessage) (any, error) {
		if strings.Contains(string(request), `"try":true`) {
			return object{"title": "Drain " + long + "?", "do": "Drain " + long, "says": []string{long}, "plan": long}, nil
		}
		select {
		case <-finish:
		case <-ctx.Done():
		}
		return nil, &admin.Error{Status: http.StatusServiceUnavailable, Outcome: admin.Unknown, Text: "it may still come into force"}
	}
	b := newBrowser(t, false)
	b.openAsOperator(New(o), nettest.Free(t), 360)
	b.Click(changeButtons)
	b.awaitText("button.do", long)
	b.picture("dialog-360")
	const outside = `const d = document.getElementById("ask"), box = d.getBoundingClientRect();
		return d.scrollWidth > d.clientWidth || box.right > innerWidth ||
			[...d.querySelectorAll("*")].some((e) => e.getBoundingClientRect().left < box.left)`
	if b.Run(outside) != "false" {
		t.Error("the dialog overflows")
	}
	b.Click("button.do")
	b.awaitText("#ask", "In progress")
	b.press(escape)
	b.press(escape)
	b.awaitCount("#ask[open]", 1)
	b.awaitCount("#ask button", 0)
	close(finish)
	b.awaitText("#ask", "The outcome is unknown")
	b.awaitText("#ask button", "Close")
}

// withServices returns a director whose services each have one real server in service, and the given one.
func withServices(t *testing.T, servers map[string]object, problems ...object) Options {
	var list []object
	for name, server := range servers {
		both := []object{{"name": "good", "server": "10.0.0.11:80", "state": "in", "condition": "serving"}, server}
		for _, d := range both {
			d["counts"], d["traffic"] = object{"active": 0, "inactive": 0}, object{"connections": 0}
		}
		list = append(list, object{"name": name, "service": "TCP 10.0.0.100:" + name, "state": "in", "servers": both,
			"counts": both[0]["counts"], "traffic": both[0]["traffic"], "source": server["source"]})
	}
	o := withPart(healthyDaemon(t, "director"), fixedPart("services", object{"when": time.Now(), "services": list}))
	return withPart(o, fixedPart("verdict", object{"state": "critical", "summary": "trouble", "problems": append([]object{}, problems...)}))
}

// Without checks, a member whose agent is lost stays in service, and the other servers still serve.
//
//test:page-test
func TestServiceWithoutChecks(t *testing.T) {
	lost := object{"name": "lost", "server": "10.0.0.12:80", "state": "in", "condition": "kept", "health": "up",
		"reasons": []object{{"source": "gossip", "code": "unmonitored", "text": "its agent is unreachable"}}}
	o := withServices(t, map[string]object{"80": lost},
		object{"code": "server_unreachable", "severity": "critical", "service": "80", "server": "lost", "text": "lost is unreachable"})
	b := newBrowser(t, false)
	b.openAsOperator(New(o), nettest.Free(t), 1280)
	b.awaitText(".rows tbody", "in, agent lost")
	b.awaitText(".rows summary", "impaired")
	got := b.Run("return document.querySelector('.rows').innerText + document.querySelector('.path').innerText")
	if strings.Contains(got, "down") {
		t.Errorf("the page shows\n%s", got)
	}
}

//test:page-test
func TestSearchAndButtonsFollowTheShownStates(t *testing.T) {
	server := func(condition, state string, more object) object {
		more["name"], more["server"], more["condition"], more["state"] = "other", "10.0.0.12:80", condition, state
		return more
	}
	drain := object{"state": "drained", "text": "no connection left"}
	o := withServices(t, map[string]object{
		"81": server("failed", "out", object{"health": "down"}),
		"82": server("waiting", "drained", object{"source": "kubernetes"}),
		"83": server("withdrawn", "drained", object{"drain": drain, "reasons": []object{{"source": "agent", "text": "it is being stopped"}}}),
		"84": server("idle", "drained", object{"reasons": []object{{"code": "other_role", "text": "it is a replica"}}}),
	})
	b := newBrowser(t, false)
	b.openAsOperator(New(o), nettest.Free(t), 1280)
	for _, x := range []struct {
		search, service string
		buttons         int
	}{{"down", "81", 2}, {"waiting", "82", 0}, {":83", "83", 1}, {"other role", "84", 2}} {
		b.Run("document.getElementById('find').value = ''")
		b.Type("#find", x.search)
		b.Await("return `(${[...document.querySelectorAll('.rows .name')].map((e) => e.innerText)})`", "("+x.service+")")
		b.awaitCount(".rows "+changeButtons, x.buttons)
	}
}

//test:page-test
func TestPoolsOfACluster(t *testing.T) {
	o, asked := healthyDaemon(t, "director"), make(chan string, 1)
	o.Source = recorded(t, "pool-down")
	o = withPart(o, fixedPart("pools", []object{{"name": "static", "servers": []object{{"name": "files1", "state": "out",
		"condition": "failed", "reasons": []object{{"text": "its checks fail at l1: connection refused"}}}}}}))
	o.Change = func(_ context.Context, _ string, request json.RawMessage) (any, error) {
		asked <- string(request)
		return object{"title": "Drain files1?", "says": []string{}}, nil
	}
	b := newBrowser(t, false)
	b.openAsOperator(New(o), nettest.Free(t), 1280)
	b.Type("#find", "down")
	b.awaitText("[data-key=distributors]", "files1 ✕ down its checks fail at l1: connection refused")
	b.picture("pools-of-a-cluster")
	b.Click(`button[aria-label="Drain files1 of static"]`)
	b.awaitText("#ask", "Drain files1?")
	if got, want := <-asked, `{"op":"drain","service":"static","server":"files1","try":true}`; got != want {
		t.Errorf("the page has sent %s, want %s", got, want)
	}

	down := object{"name": "a1", "address": "10.0.0.11:80", "state": "off", "reported_down": true, "since": time.Now(), "active": 0,
		"off_reason": "its agent reports that the port is closed"}
	o = withPart(healthyDaemon(t, "distributor"),
		fixedPart("status", object{"routes": []object{}, "pools": []object{{"name": "app", "servers": []object{down}}}}))
	o = withPart(o, fixedPart("recent", object{"seconds": 30.01, "until": "2026-12-18T18:43:35+01:00"}))
	b.openAsOperator(New(o), nettest.Free(t), 1280)
	b.Type("#find", "down")
	b.awaitText(".rows tbody", "✕ down")
	b.awaitText(".rows tbody", "the port is closed")
	b.awaitText("#main", "cover the 30 s until")
}

// A replica is not down, and a server that the distributors have no room to report is not in service.
//
//test:page-test
func TestStatesInThePoolsOfACluster(t *testing.T) {
	distributor := object{"routes": 1, "out": object{"db/replica": "other_role"},
		"pool_states": []object{{"name": "db", "servers": 3, "serving": 1}}}
	o := withPart(healthyDaemon(t, "director"), fixedPart("cluster", object{"mode": "lease", "spec": object{"source": "file"},
		"groups": []object{}, "members": []object{{"name": "l1", "address": "10.0.0.5:7946", "state": "alive", "distributor": distributor}}}))
	o = withPart(o, fixedPart("pools", []object{{"name": "db", "servers": []object{{"name": "replica", "condition": "failed"},
		{"name": "primary", "condition": "serving"}, {"name": "unreported", "condition": "serving"}}}}))
	b := newBrowser(t, false)
	b.openAsOperator(New(o), nettest.Free(t), 1280)
	b.awaitText("[data-key=distributors]", "replica ○ other role")
	b.awaitText("[data-key=distributors]", "2 without a reported state")
	b.awaitCount("[data-key=distributors] "+changeButtons, 0) // a file defines the pool
}
