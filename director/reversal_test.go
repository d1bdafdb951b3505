package director

import "testing"

func TestReverser(t *testing.T) {
	for name, c := range map[string]struct {
		active   standing
		to, want string
		byName   bool
	}{
		"a promotion":         {active: standing{priority: 110, preempts: true}, to: "d2", want: "d1"},
		"a step-down":         {active: standing{priority: 110, preempts: true}, want: "d1"},
		"to the best one":     {active: standing{priority: 110, preempts: true}, to: "d1"},
		"without preempt":     {active: standing{priority: 110}, to: "d2"},
		"a lower priority":    {active: standing{priority: 90, preempts: true}, to: "d2"},
		"a tie with leases":   {active: standing{priority: 100, preempts: true}, to: "d2"},
		"a tie by priority":   {active: standing{priority: 100, preempts: true}, to: "d2", byName: true, want: "d1"},
		"its tracker fails":   {active: standing{priority: 110, preempts: true, penalty: 1}, to: "d2"},
		"to a failed tracker": {active: standing{priority: 90}, to: "d3", want: "d2"},
	} {
		c.active.name, c.active.active = "d1", true
		all := []standing{{name: "d3", priority: 200, penalty: 2}, {name: "d2", priority: 100}, c.active}
		if got, why := reverser(all, c.to, c.byName); got != c.want {
			t.Errorf("%s: got %q (%s), want %q", name, got, why, c.want)
		}
	}
}
