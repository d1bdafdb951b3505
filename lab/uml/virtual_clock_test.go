package uml

import (
	"os"
	"strings"
	"testing"
)

func TestClockWords(t *testing.T) {
	const virtual, debian = "7.2.13-virtual", "7.2.7"
	for _, c := range []struct {
		release, cost string
		options       Options
		want, problem string
	}{
		{release: debian, cost: "ignored", options: Options{Interactive: true}},
		{release: virtual, want: "seccomp=on time-travel=inf-cpu tt_cost=2000 tt_vdso"},
		{release: virtual, cost: "30us", want: "seccomp=on time-travel=inf-cpu tt_cost=30000 tt_vdso"},
		{release: virtual, cost: "30", problem: "between 100ns and 1ms"},
		{release: virtual, cost: "0s", problem: "between 100ns and 1ms"},
		{release: virtual, cost: "2ms", problem: "between 100ns and 1ms"},
		{release: virtual, options: Options{Interactive: true}, problem: "set DROVER_UML"},
		{release: virtual, options: Options{Line: os.Stdin}, problem: "set DROVER_UML"},
		{release: virtual, options: Options{Tap: "tap0"}, problem: "set DROVER_UML"},
	} {
		t.Setenv(envCallCost, c.cost)
		words, err := Kernel{Release: c.release}.clockWords(&c.options)
		if got := strings.Join(words, " "); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
		if (err == nil) != (c.problem == "") || (err != nil && !strings.Contains(err.Error(), c.problem)) {
			t.Errorf("%+v: got the error %v", c, err)
		}
	}
}
