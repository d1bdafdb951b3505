package spec

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// randomService returns the text of a service. Names, keys, ports and marks are from small sets, so that services often conflict.
func randomService(r *rand.Rand) string {
	pick := func(list ...string) string { return list[r.IntN(len(list))] }
	rarely := func(list ...string) string {
		if r.IntN(10) > 0 {
			return ""
		}
		return pick(list...)
	}
	key := fmt.Sprintf("address: 192.0.2.%s\n    port: %d", pick("10", "10", "10", "11", "11", "11", "12"), 80+r.IntN(20))
	switch r.IntN(12) {
	case 0:
		key = fmt.Sprintf("address: 192.0.2.10\n    port: %d-%d", 80+r.IntN(10), 90+r.IntN(2))
	case 1: // some of these marks are derived for the ranges
		ports := Ports{Addr: netip.MustParseAddr("192.0.2.10"), Protocol: 6, List: fmt.Sprint(80 + r.IntN(10))}
		key = fmt.Sprintf("fwmark: %d", ports.defaultMark())
	}
	return "  - " + key + "\n" + pick("", fmt.Sprintf("    name: s%d\n", r.IntN(20))) +
		rarely("    scheduler: rr\n", "    scheduler: mh\n", "    pool: web\n", "    checks: [{type: http, body: \"a: [b\"}]\n") +
		rarely("# comment\n", "\n", "    unknown: 1\n", "    checks: &c [tcp]\n", "    checks: *c\n", "    drain: {then: \"keep\n", "x: \"\n") +
		pick("    real_servers:\n      - 10.0.0.1\n      - {address: 10.0.0.2, weight: 2}\n", "    real_servers: [10.0.0.1,\n      10.0.0.3]\n",
			fmt.Sprintf("    real_servers: [{address: 10.0.0.1, weight: %d}]\n", r.IntN(3)))
}

func changeRandomly(r *rand.Rand, services []string) []string {
	out := slices.Clone(services)
	for range 1 + r.IntN(2) {
		i, j := r.IntN(len(out)), r.IntN(len(out))
		switch n := r.IntN(8); {
		case n == 0:
			out[i], out[j] = out[j], out[i]
		case n == 1:
			out = slices.Insert(out, i, out[j])
		case n < 4 && len(out) < 7:
			out = slices.Insert(out, i, randomService(r))
		case n == 4 && len(out) > 1:
			out = slices.Delete(out, i, i+1)
		default:
			out[i] = randomService(r)
		}
	}
	return out
}

func TestReparseEqualsParseSpec(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 45))
	shortcuts, warned, invalid := 0, 0, 0
	for _, frame := range []string{
		"vips: [192.0.2.10, {address: 192.0.2.11, announce: none}]\nservices:\n%s",
		"# first\nservices:\n%stickets: [{pool: web}]\nvips: [192.0.2.10, 192.0.2.11]\n",
	} {
		var old *File
		var oldText []byte
		services := []string{"  - {address: 192.0.2.10, port: 80, real_servers: []}\n"}
		for range 600 {
			next := changeRandomly(r, services)
			text := fmt.Appendf(nil, frame, strings.Join(next, ""))
			want, err := ParseSpec("new", text)
			if old != nil {
				if got := parseChanged(ParseSpec, "new", text, old, oldText); got != nil {
					if !reflect.DeepEqual(got, want) {
						t.Fatalf("from\n%s\nto\n%s\ngot  %+v\nwant %+v, %v", oldText, text, got, want, err)
					}
					shortcuts, warned = shortcuts+1, warned+min(len(got.Warnings), 1)
				}
			}
			if err != nil {
				invalid++
				continue
			}
			services, old, oldText = next, want, text
		}
	}
	if shortcuts < 300 || warned < 100 || invalid < 100 {
		t.Errorf("too few cases: %d without a full parse, %d of them with warnings, %d invalid", shortcuts, warned, invalid)
	}
}

func TestReparseSharesUnchangedServices(t *testing.T) {
	const text = "vips: [192.0.2.10]\nservices:\n- {address: 192.0.2.10, port: 80, real_servers: [10.0.0.1]}\n" +
		"- {address: 192.0.2.10, port: 81, real_servers: [10.0.0.2]}\n"
	old, err := ParseSpec("old", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		from, to string
		shared   bool
	}{
		{"10.0.0.2", "10.0.0.3", true},
		{"[192.0.2.10]", "[{address: 192.0.2.10, announce: none}]", false}, // changes the default scheduler
	} {
		f, err := Reparse("new", []byte(strings.Replace(text, c.from, c.to, 1)), old, []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		if shared := &f.Spec.Services[0].RealServers[0] == &old.Spec.Services[0].RealServers[0]; shared != c.shared {
			t.Errorf("%s: the first service is shared: %t", c.to, shared)
		}
	}
}
