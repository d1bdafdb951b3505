package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/drover-lb/drover/internal/testutil/nettest/apptest"
)

const (
	poolSize      = 4
	usualPatience = 3 * time.Second
	shortPatience = 300 * time.Millisecond // of a search box
)

// event is a disturbance of a pool, with the load during it.
type event struct {
	name     string
	rate     float64 // clients per second
	length   time.Duration
	patience time.Duration // of clients
	work     time.Duration // for one request
	hold     time.Duration // how long a WebSocket stays open
	workers  int           // of each server
	limit    int           // of connections to each server; 0: none
	files    int           // limit of the proxy's file descriptors; 0: none
	bad      float64       // share of the requests for apptest.BadPath, which are not counted
	servers  int
	backup   bool          // the last server is one
	timeout  time.Duration // for a response
	cancels  float64       // share of the requests that one impatient client sends and cancels; they are not counted
	disturb  func([]*application) error
}

func events() []event {
	usual := func(name string, disturb func([]*application) error) event {
		return event{name: "recovery-" + name, rate: 40, length: 15 * time.Second, patience: usualPatience, work: 100 * time.Millisecond,
			hold: time.Second, workers: 3, servers: poolSize, timeout: time.Minute, disturb: disturb}
	}
	one := func(f apptest.Fault) func([]*application) error {
		return func(all []*application) error {
			all[0].suffer(f, 10*time.Second)
			return nil
		}
	}
	overload := func(name string, patience time.Duration) event {
		e := usual(name, nil)
		e.rate, e.length, e.patience, e.work, e.hold, e.workers, e.limit = 32, 25*time.Second, patience, time.Second/2, 0, 2, 2
		return e
	}
	badURL, descriptors := usual("bad-url", nil), usual("descriptors", nil)
	badURL.bad = 0.2
	unlimited := overload("overload-unlimited", usualPatience)
	unlimited.limit = 0
	descriptors.files, descriptors.work, descriptors.hold, descriptors.workers = 256, time.Second/2, 0, 1000
	descriptors.rate = 60
	descriptors.disturb = hangTogether(5 * time.Second) // the waiting clients need more descriptors than there are
	backup := usual("backup", one(apptest.Hanging))
	backup.servers, backup.workers, backup.backup, backup.timeout = 2, 100, true, 2*time.Second
	single := usual("single", func(all []*application) error { return restartTogether(all, 1200*time.Millisecond) })
	single.servers, single.workers = 1, 12
	slowRestart := usual("single-slow", func(all []*application) error { return restartTogether(all, 4*time.Second) })
	slowRestart.servers, slowRestart.workers, slowRestart.patience = 1, 12, 10*time.Second
	impatient := overload("impatient", 10*time.Second)
	impatient.rate, impatient.cancels = 18, 0.15
	impatient.disturb = hangTogether(2 * time.Second) // the queue then stays long
	return []event{
		backup,
		single,
		slowRestart,
		impatient,
		usual("rolling", restartInTurn),
		usual("joint", func(all []*application) error { return restartTogether(all, 1500*time.Millisecond) }),
		usual("hung", one(apptest.Hanging)),
		usual("slow", one(apptest.Slowed)),
		usual("failing", one(apptest.Failing)),
		usual("dropping", one(apptest.Dropping)),
		badURL,
		overload("overload", usualPatience),
		overload("overload-patient", 10*time.Second),
		unlimited,
		descriptors,
	}
}

func hangTogether(d time.Duration) func([]*application) error {
	return func(all []*application) error {
		for _, a := range all {
			go a.suffer(apptest.Hanging, d)
		}
		return nil
	}
}

func restartInTurn(all []*application) error {
	for i := range all {
		if err := restartTogether(all[i:i+1], 2*time.Second); err != nil {
			return err
		}
		time.Sleep(time.Second)
	}
	return nil
}

func restartTogether(all []*application, pause time.Duration) error {
	for _, a := range all {
		a.Stop()
	}
	time.Sleep(pause)
	for _, a := range all {
		if err := a.start(); err != nil {
			return err
		}
	}
	return nil
}

// capacity returns how many requests the pool can serve during the event.
func (e *event) capacity() float64 {
	return float64(e.servers*e.workers) * float64(e.length) / float64(e.work)
}

// configurations returns the configurations for the event. The servers of a proxy listen on the number of its unused HTTPS port. HAProxy
// has leastconn and nginx round robin, so that each event meets the method that suits it. nginx has no checks and no queue.
func (e *event) configurations(checks bool, host func(server int) string) configurations {
	each := func(format, backup string) string {
		var b strings.Builder
		for i := range e.servers {
			role := ""
			if e.backup && i == e.servers-1 {
				role = backup
			}
			fmt.Fprintf(&b, format, host(i)+":${https}", e.limit, role)
		}
		return b.String()
	}
	var haproxyChecks, droverChecks string
	if checks {
		haproxyChecks = "  option httpchk GET /health\n  default-server check inter 1s fall 2 rise 2\n"
		droverChecks = "checks: {type: http, uri: /health, interval: 1s, fast_interval: 1s, timeout: 1s, fall: 2, rise: 2}, "
	}
	timeout := fmt.Sprint(e.timeout.Seconds(), "s")
	global := "global\n  nbthread ${threads}\n"
	if e.files == 0 { // otherwise HAProxy derives it from the limit
		global += "  maxconn 1000\n"
	}
	return configurations{
		haproxy: global + strings.Replace(haproxyDefaults, "  option splice-response\n", "  option redispatch\n", 1) +
			"listen web\n  bind 127.0.0.1:${http} backlog 4096\n  balance leastconn\n  timeout server " + timeout + "\n" +
			haproxyChecks + each("  server %[1]s %[1]s maxconn %d%s\n", " backup"),
		nginx: `
  upstream app { zone app 1m; ` + each("server %s max_conns=%d%s; ", " backup") + `keepalive 16; }
  map $http_upgrade $hop { default upgrade; "" ""; }
  proxy_http_version 1.1; proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection $hop; proxy_next_upstream error;
  server { listen 127.0.0.1:${http} backlog=4096; location / { proxy_pass http://app; proxy_read_timeout ` + timeout + `; } }`,
		drover: `distributor: {threads: ${threads}, socket: "", engine: ${engine}}
http: {listen: ""}
timeouts: {drain: 0s}
listeners: [{address: 127.0.0.1, port: ${http}}]
routes: [{pool: app}]
pools: [{name: app, timeout: ` + timeout + ", " + droverChecks + "real_servers: [" +
			each(`{address: "%s", max_connections: %d%s}, `, ", backup: true") + "]}]\n",
	}
}
