package notifyconf

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/conf"
)

func readHooks(list string, groups ...string) ([]Hook, error) {
	var raw struct {
		Hooks conf.At[[]conf.At[RawHook]] `yaml:"role_hooks"`
	}
	r, err := conf.Parse("f.yaml", []byte("role_hooks: "+list), &raw)
	if err != nil {
		return nil, err
	}
	hooks := ReadHooks(r, raw.Hooks, groups)
	return hooks, r.Err()
}

func TestReadHooks(t *testing.T) {
	got, err := readHooks(`[{script: /a},
		{name: db, groups: b, user: root, timeout: 2m, every: 5s, script: [/a], active: [/b, -x], stop: /c}]`, "a", "b")
	want := []Hook{
		{Name: "hook", User: "nobody", Timeout: 10 * time.Second, Active: []string{"/a"}, Standby: []string{"/a"}},
		{Name: "db", Groups: []string{"b"}, User: "root", Timeout: 2 * time.Minute, Every: 5 * time.Second,
			Active: []string{"/b", "-x"}, Standby: []string{"/a"}, Stop: []string{"/c"}},
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v\nwant %+v", got, err, want)
	}
}

func TestInvalidHooks(t *testing.T) {
	for list, want := range map[string]string{
		`[{name: a}]`:      "1:14: role_hooks[0]: has no program",
		`[{active: a}]`:    `active: "a" is not an absolute path`,
		`[{fault: /a -x}]`: "as a list, [/a, -x]",
		`[{script: /a, active: /b, standby: /c}]`: "script: would never run",
		`[{script: /a}, {script: /b}]`:            `role_hooks[1]: name: "hook" is already used in line 1`,
		`[{script: /a, name: A}]`:                 `name: "A" must be 1 to 63`,
		`[{script: /a, groups: [c]}]`:             `groups: "c" is not a group of the cluster: must be one of: a, b`,
		`[{script: /a, groups: [a, a]}]`:          `groups: "a" is listed twice`,
		`[{script: /a, every: 1ms}]`:              "every: 1ms is out of range",
		`[{script: /a, user: ""}]`:                "user: ",

		"[" + strings.Repeat("{script: /a}, ", 65) + "]": "65 hooks exceed the limit of 64",
	} {
		if _, err := readHooks(list, "a", "b"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s\n got %v\nwant %s", list, err, want)
		}
	}
	if _, err := readHooks(`[{script: /a, groups: [a]}]`); err == nil || !strings.Contains(err.Error(), "groups: requires cluster") {
		t.Errorf("groups on a standalone director: %v", err)
	}
}
