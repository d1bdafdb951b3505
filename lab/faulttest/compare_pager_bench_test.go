//go:build kernel && bench

package faulttest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/goccy/go-yaml"

	"github.com/drover-lb/drover/internal/host/sysmon"
	"github.com/drover-lb/drover/internal/testutil/daemontest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/lab/faulttest/regression"
)

const (
	// pagedOutage is the shortest outage that must raise an alert.
	pagedOutage = 25 * time.Second
	// alertDeadline is how long after the beginning of an outage its alert may arrive.
	alertDeadline = time.Minute

	// Alertmanager's default would delay the ends until after a comparison, which would then excuse any key that stays open.
	defaultGroupInterval, shortGroupInterval = "5m", "5s"
	// exampleLabels are the labels that Alertmanager's own example has in its groups and in its inhibit rule.
	exampleLabels = "[alertname, cluster, service]"

	// alertmanagerConfig has places for what a manual can set.
	alertmanagerConfig = `route: {receiver: pager, group_by: %s, group_wait: 0s, group_interval: %s}
inhibit_rules: [{source_matchers: [severity=critical], target_matchers: [severity=warning], equal: %s}]
receivers: [{name: pager, webhook_configs: [{url: "http://127.0.0.1:9094/", send_resolved: true}]}]
`
)

// manualScript matches the script for Alertmanager in a release's manual, and the sink in its comment.
var manualScript = regexp.MustCompile("(?s)### Alertmanager\n.*?```sh\n(#!/bin/sh\n# notify: \\[([^\n]*)\\]\n.*?)```")

// settingOf returns the list or duration that a manual gives a key of Alertmanager, or otherwise the fallback.
func settingOf(manual []byte, key, fallback string) string {
	if found := regexp.MustCompile(key + `: (\[.*\]|\d\w+)`).FindSubmatch(manual); found != nil {
		return string(found[1])
	}
	return fallback
}

// alertmanager is the real program, with a receiver that records when it would wake a person.
type alertmanager struct {
	c      *cluster
	url    string
	script string // of the manual
	config string
	sink   mapping // for the directors

	mu     sync.Mutex // guards what follows
	alerts []alert
	inbox  regression.Inbox
}

// alert lasts from the notification that it fires to the one that it is resolved.
type alert struct {
	span
	group    string
	critical bool
}

// stillFiring is the end of an alert that has not been resolved.
const stillFiring = time.Duration(math.MaxInt64)

// startAlertmanager runs it on the observer, for the script in monitoring.md in a directory. It returns nil without that script.
// groupInterval applies unless the manual sets one.
func startAlertmanager(c *cluster, docs, groupInterval string) *alertmanager {
	manual, _ := os.ReadFile(filepath.Join(docs, "monitoring.md")) // early releases lack it
	found := manualScript.FindSubmatch(manual)
	if found == nil {
		return nil
	}
	a, dir, observer := &alertmanager{c: c, script: string(found[1])}, c.t.TempDir(), c.world.Machine("observer")
	c.must(os.WriteFile(dir+"/drover-alertmanager", found[1], 0o755))
	c.must(yaml.Unmarshal(found[2], &a.sink))
	a.url = fmt.Sprintf("http://%s:9093", observer.Host.Interfaces[0].Addresses[0].Addr())
	a.sink["script"], a.sink["user"] = []string{dir + "/drover-alertmanager", a.url}, "root"

	serveOnObserver(c, 9094, a)
	a.config = fmt.Sprintf(alertmanagerConfig, settingOf(manual, "group_by", exampleLabels),
		settingOf(manual, "group_interval", groupInterval), settingOf(manual, "equal", exampleLabels))
	filetest.Write(c.t, dir+"/alertmanager.yml", a.config)
	cmd := exec.Command("prometheus-alertmanager", "--config.file", dir+"/alertmanager.yml", "--storage.path", dir,
		"--web.listen-address", ":9093", "--cluster.listen-address", "")
	daemontest.Start(c.t, cmd, observer.Start)
	c.await("Alertmanager", func(ctx context.Context) error {
		probe := exec.CommandContext(ctx, "curl", "-fs", "-o", "/dev/null", a.url+"/-/ready")
		return errors.Join(observer.Start(probe), probe.Wait())
	})
	sysmon.Calm(cmd.Process.Pid)
	return a
}

// ServeHTTP behaves like PagerDuty, which has one incident for each group, and ignores what joins that later.
func (a *alertmanager) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	var n struct {
		Status, GroupKey string
		CommonLabels     map[string]string
	}
	err := json.NewDecoder(r.Body).Decode(&n)
	a.c.log.logf("pager", "%+v (error: %v)", n, err)
	a.mu.Lock()
	defer a.mu.Unlock()
	now := a.c.log.now()
	a.inbox = append(a.inbox, regression.Message{At: now, Key: n.GroupKey, State: n.Status})
	switch open := slices.IndexFunc(a.alerts, func(x alert) bool { return x.group == n.GroupKey && x.end == stillFiring }); {
	case open < 0 && n.Status == "firing":
		a.alerts = append(a.alerts, alert{span{now, stillFiring}, n.GroupKey, n.CommonLabels["severity"] == "critical"})
	case open >= 0 && n.Status == "resolved":
		a.alerts[open].end = now
	}
}

// criticalPages returns how often a person was woken for an outage.
func (a *alertmanager) criticalPages() (n int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, x := range a.alerts {
		if x.critical {
			n++
		}
	}
	return n
}

// measure adds the alerts to the result of a workload, whose new clients have had these outages.
func (a *alertmanager) measure(r result, w *workload, outages []span) {
	a.mu.Lock()
	defer a.mu.Unlock()
	r.addInboxes(regression.Alertmanager, w.losses, a.inbox)
	r[regression.SilentOutages], r[regression.BelittledOutages], r[regression.FalseAlerts] = 0, 0, 0
	for _, outage := range outages {
		if outage.end-outage.begin < pagedOutage {
			continue
		}
		deadline := outage.begin + alertDeadline
		announces := func(x alert) bool { return x.begin >= outage.begin && x.begin <= deadline }
		outlasts := func(x alert) bool {
			return x.critical && x.begin <= max(deadline, outage.end) && x.end >= outage.end
		}
		isSilent := !slices.ContainsFunc(a.alerts, announces)
		if isSilent {
			r[regression.SilentOutages]++
		}
		if isSilent || !slices.ContainsFunc(a.alerts, outlasts) { // an alert that was never resolved outlasts every later outage
			r[regression.BelittledOutages]++
		}
	}
	for _, x := range a.alerts {
		if w.cell.routine || x.begin < w.began {
			r[regression.FalseAlerts]++
		}
	}
}
