package accesslog

import (
	"strings"
	"testing"
)

func TestTraceID(t *testing.T) {
	const id, parent = "0123456789abcdef0123456789abcdef", "-00000000000000a1-01"
	for _, row := range []struct {
		name, field string
		logged      bool
	}{
		{"valid", "00-" + id + parent, true},
		{"later version", "01-" + id + parent + "-more", true},
		{"too long", "00-" + id + parent + "-more", false},
		{"invalid version", "ff-" + id + parent, false},
		{"upper case", "00-" + strings.ToUpper(id) + parent, false},
		{"zero", "00-" + strings.Repeat("0", 32) + parent, false},
		{"missing", "", false},
	} {
		line := string((&Request{TraceParent: []byte(row.field)}).Append(nil))
		if strings.Contains(line, "trace_id") != row.logged || row.logged && !strings.HasSuffix(line, `,"trace_id":"`+id+`"`) {
			t.Errorf("%s: got %s", row.name, line)
		}
	}
}
