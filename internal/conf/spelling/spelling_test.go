package spelling

import "testing"

func TestNearest(t *testing.T) {
	list := []string{"status", "members", "list", "promote"}
	for text, want := range map[string]string{"stauts": "status", "statu": "status", "lsit": "list", "member": "members", "x": "", "promotion": "promote", "": "", "apply": ""} {
		if got := Nearest(text, list); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}
