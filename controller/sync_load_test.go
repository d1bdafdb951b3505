package controller

import "testing"

func TestSyncLoad(t *testing.T) {
	for want, rates := range map[string][]float64{
		".BBB":     {51, 51, 51, 51},
		".....":    {0, 5000, 0, 0, 0},
		"......":   {40, 40, 40, 40, 40, 40},
		"..BBBBB":  {120, 0, 120, 0, 120, 0, 120},
		".BBBBBB.": {60, 60, 30, 1, 1, 1, 1, 1},
	} {
		var l syncLoad
		got := ""
		for _, rate := range rates {
			l.step(rate)
			got += map[bool]string{false: ".", true: "B"}[l.busy]
		}
		if got != want {
			t.Errorf("%v: %s, want %s", rates, got, want)
		}
	}
}
