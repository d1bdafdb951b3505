package clusterconf

import (
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/conf/checks"
)

func readTrackers(t *testing.T, list string) (*Options, error) {
	t.Helper()
	return read(t, Director, "cluster: {name: d1, key_file: /k, trackers: "+list+", groups: [a, b], "+three+"}")
}

func TestTrackers(t *testing.T) {
	o, err := readTrackers(t, `[{name: a, command: [/bin/a, -x]},
		{name: b, command: [/bin/b], every: 10s, timeout: 3s, user: root, fall: 1, rise: 5, groups: b, required: false, weight: 7},
		{name: c, check: {type: script, command: [/bin/c, -x], user: www}, required: false}]`)
	if err != nil {
		t.Fatal(err)
	}
	const s = time.Second
	want := []Tracker{
		{Name: "a", Command: []string{"/bin/a", "-x"}, Every: 2 * s, Timeout: s, User: "nobody", Fall: 2, Rise: 2},
		{Name: "b", Command: []string{"/bin/b"}, Every: 10 * s, Timeout: 3 * s, User: "root", Fall: 1, Rise: 5,
			Groups: []string{"b"}, Optional: true, Weight: 7},
		{Name: "c", Command: []string{"/bin/c", "-x"}, Every: 2 * s, Timeout: s, User: "www", Fall: 2, Rise: 2, Optional: true, Weight: 1},
	}
	if !reflect.DeepEqual(o.Trackers, want) {
		t.Errorf("got %+v\nwant %+v", o.Trackers, want)
	}
	plain, _ := readTrackers(t, "[]")
	if plain.Trackers != nil || plain.Fingerprint() != o.Fingerprint() {
		t.Error("trackers must not change the fingerprint")
	}
}

func TestTrackerChecks(t *testing.T) {
	for _, tc := range []struct {
		keys   string
		kind   checks.Kind
		target string
	}{
		{"check: {type: tcp, port: 443}", checks.TCP, "127.0.0.1:443"},
		{`check: {type: http, port: 8008, uri: /primary}, address: "::1"`, checks.HTTP, "[::1]:8008"},
		{"check: icmp, address: 10.0.0.1", checks.ICMP, "10.0.0.1:0"},
	} {
		o, err := readTrackers(t, "[{name: a, "+tc.keys+"}]")
		if err != nil {
			t.Fatal(err)
		}
		if got := o.Trackers[0]; got.Check.Kind != tc.kind || got.Target != netip.MustParseAddrPort(tc.target) || got.Command != nil {
			t.Errorf("%s: %+v", tc.keys, got)
		}
	}
}

func TestInvalidTrackerKeys(t *testing.T) {
	for keys, want := range map[string]string{
		"command: [/a], groups: [c]":                 `groups: "c" is not a group of the cluster: must be one of: a, b`,
		"command: [/a], groups: [a, a]":              `groups: "a" is listed twice`,
		"command: [/a], weight: 2":                   "weight: has no effect on a required tracker",
		"command: [/a], required: false, weight: -2": "weight: -2 is out of range: must be between 1 and 254",
		"command: [/a], address: 10.0.0.1":           "address: is only for a check",
		"command: [/a], check: icmp":                 "command: cannot be combined with check",
		"check: icmp, user: root":                    "user: is only for a command",
		"check: icmp, address: 0.0.0.0":              "address: 0.0.0.0 is not the address of a host",
		"check: tcp":                                 "check: port: is required",
		"check: {type: icmp, port: 1}":               "check: port: is not supported",
		"check: {type: tcp, port: 1, interval: 1s}":  "write every: 1s next to check",
		"check: {type: tcp, port: 1, path: vip}":     "check: path: is only for checks of real servers",
		"check: {type: https, port: 1}":              "check: server_name: is required",
	} {
		if _, err := readTrackers(t, "[{name: a, "+keys+"}]"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s\n got %v\nwant %s", keys, err, want)
		}
	}
}

func TestInvalidTrackers(t *testing.T) {
	for _, tc := range []struct{ list, want string }{
		{"[{command: [/bin/a]}]", "1:46: cluster: trackers[0]: name: is required"},
		{"[{name: a}]", "1:46: cluster: trackers[0]: command: is required: the program and its arguments, " +
			"such as [/etc/drover/check-uplink, eth1]; or write a check instead, such as check: {type: tcp, port: 443}"},
		{"[{name: a, command: [bin/a]}]", `1:66: cluster: trackers[0]: command: "bin/a" must be an absolute path`},
		{"[{name: a, command: [/a]}, {name: a, command: [/a]}]", `1:79: cluster: trackers[1]: name: "a" is already a tracker in line 1`},
		{"[{name: a, command: [/a], timeout: 1ms}]",
			"1:80: cluster: trackers[0]: timeout: 1ms is out of range: must be between 10ms and 1h0m0s"},
		{"[{name: a, command: [/a], rise: 0}]", "1:77: cluster: trackers[0]: rise: 0 is out of range: must be between 1 and 100"},
		{`[{name: a, command: [/a], user: ""}]`, "1:77: cluster: trackers[0]: user: must name a user; the default is nobody"},
		{"[" + strings.Repeat("{name: a, command: [/a]}, ", 33) + "]", "1:45: cluster: trackers: 33: at most 32"},
	} {
		if _, err := readTrackers(t, tc.list); err == nil || err.Error() != "f.yaml:"+tc.want {
			t.Errorf("%s\n got %v\nwant %s", tc.list, err, tc.want)
		}
	}
	_, err := read(t, RealServer, "cluster: {name: w, key_file: /k, trackers: [{name: a, command: [/a]}], "+three+"}")
	if err == nil || !strings.HasSuffix(err.Error(), "trackers: is for directors only") {
		t.Errorf("on a real server: %v", err)
	}
}
