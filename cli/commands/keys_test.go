package commands

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/conf/keyring"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestNewKeyGoesToConfirmedNodes(t *testing.T) {
	key, err := keyring.Generate()
	if err != nil {
		t.Fatal(err)
	}
	raw, _ := keyring.Parse(key)
	fp := keyring.Fingerprint(raw)
	file := filetest.Temp(t, "new.key", key+"\n")
	const (
		members = `{"members":[{"name":"d1","address":"10.0.0.5:7946","role":"director","state":"alive"},{"name":"d2","state":"failed"},{"name":"x","address":"10.0.0.9:7946","role":"witness","state":"alive"}]}`
		changed = `[{"node":"d1","keys":["aa"]}]`
		visible = "can read the key in the process list"
		all     = "every live member gets the key"
	)
	add := func(nodes string) string { return `POST /v1/keys {"op":"add","key":"` + key + `"` + nodes + `}` }
	before := isTerminal
	defer func() { isTerminal = before }()
	for _, tc := range []struct {
		args     string
		stdin    string
		terminal bool
		answers  []string
		status   int
		Names    []string
		errs     []string
	}{
		{"add FILE", "y\n", true, []string{members, changed}, 0, []string{"GET /v1/cluster?tables=false", add(`,"nodes":["d1","x"]`)}, nil},
		{"add FILE", "\n", true, []string{members}, 1, []string{"GET /v1/cluster?tables=false"}, []string{"the key was not sent"}},
		{"add FILE", "", true, []string{members}, 1, []string{"GET /v1/cluster?tables=false"}, []string{"the key was not sent"}},
		{"add FILE", "", false, nil, 2, nil, []string{"name the nodes that may have the key"}},
		{"add /none/new.key", "", false, nil, 2, nil, []string{"no such file: /none/new.key"}},
		{"add FILE --nodes d1,d2", "", false, []string{changed}, 0, []string{add(`,"nodes":["d1","d2"]`)}, nil},
		{"add - --nodes d1", key, false, []string{changed}, 0, []string{add(`,"nodes":["d1"]`)}, nil},
		{"add -", key, true, nil, 2, nil, []string{"name the nodes that may have the key"}},
		{"add KEY", "", false, []string{changed}, 0, []string{add("")}, []string{visible, all}}, // as in scripts for 0.2
		{"add KEY", "y\n", true, []string{members, changed}, 0,
			[]string{"GET /v1/cluster?tables=false", add(`,"nodes":["d1","x"]`)}, []string{visible}},
		{"use FILE", "", false, []string{changed}, 0, []string{`POST /v1/keys {"op":"use","key":"` + fp + `"}`}, nil},
		{"use KEY", "", false, []string{changed}, 0, []string{`POST /v1/keys {"op":"use","key":"` + fp + `"}`}, []string{visible}},
		{"remove 0123456789abcdef --nodes d1", "", false, []string{changed}, 0, []string{`POST /v1/keys {"op":"remove","key":"0123456789abcdef","nodes":["d1"]}`}, nil},
	} {
		d := newDirector(t, 200, append(tc.answers, "{}")...)
		t.Setenv("DROVER_DIRECTOR", d.url)
		isTerminal = func(io.Reader) bool { return tc.terminal }
		args := strings.Fields("keys " + strings.NewReplacer("FILE", file, "KEY", key).Replace(tc.args))
		status, out, errs := drover(t.Context(), tc.stdin, args...)
		if status != tc.status || !slices.Equal(d.asked, tc.Names) || (errs == "") != (len(tc.errs) == 0) {
			t.Errorf("%s, terminal %t: status %d, %q, %q, asked %q, want %q", tc.args, tc.terminal, status, out, errs, d.asked, tc.Names)
		}
		for _, want := range tc.errs {
			if !strings.Contains(errs, want) {
				t.Errorf("%s: errors %q, want %q", tc.args, errs, want)
			}
		}
		if len(tc.Names) > 0 && tc.Names[0] == "GET /v1/cluster?tables=false" && !strings.Contains(out, "x     10.0.0.9:7946  witness") {
			t.Errorf("%s: the nodes are not listed: %q", tc.args, out)
		}
	}
}
