package history

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/cluster/replica"
)

const (
	member   = `{name: m1, address: 10.0.0.21, drain: {since: "2026-01-01T00:00:00Z"}}`
	listed   = `{name: w1, address: 10.0.0.11}`
	drained  = `{name: w1, address: 10.0.0.11, drain: {since: "2026-01-01T00:00:00Z"}}`
	fileMark = "# drover: this drain follows the applied file: a1 in pools\n"
)

// site returns a specification whose service has a pool and servers. rest is appended.
func site(scheduler, servers, rest string) string {
	return "vips: [192.0.2.10]\nservices:\n  - {name: web, address: 192.0.2.10, port: 80, pool: web, scheduler: " + scheduler +
		", real_servers: [" + servers + "]}\nlisteners: [{address: 0.0.0.0, port: 80}]\n" +
		"pools: [{name: app, port: 80, real_servers: [{name: a1, address: 10.0.0.31}]}]\nroutes: [{pool: app}]\n" + rest
}

func parse(t *testing.T, text string) edit.Document {
	t.Helper()
	f, err := spec.ParseSpec("", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return edit.Document{Text: []byte(text), Spec: &f.Spec}
}

// lineageOf returns the history of versions 1.1, 1.2 and so on, as an earlier release has stored them: without notes.
func lineageOf(t *testing.T, texts ...string) *Lineage {
	t.Helper()
	var log replica.Log
	for _, text := range texts {
		var err error
		log, _, err = log.Propose(1, replica.Version{}, []byte(text), replica.Meta{When: time.Unix(1, 0), What: "drain w1"})
		if err != nil {
			t.Fatal(err)
		}
	}
	return NewLineage(log.Acknowledge(log.Version()), spec.ParseSpec)
}

func TestNote(t *testing.T) {
	applied := replica.Version{Epoch: 3, Index: 17}
	for name, c := range map[string]struct {
		note Note
		want string
	}{
		"a reason":          {Note{"drain a", "fix (it)", applied}, "drain a (reason: fix (it))"},
		"a command":         {Note{Summary: "change routes", Message: "drover apply -f a"}, "change routes (drover apply -f a)"},
		"the API's default": {Note{"drain a", "drain 10.0.0.1 web", applied}, "drain a (drain 10.0.0.1 web)"},
		"a similar reason":  {Note{"drain a", "drain for repair", applied}, "drain a (reason: drain for repair)"},
		"no message":        {Note{Summary: "drain a", Applied: applied}, "drain a"},
		"a forged drain":    {Note{Summary: "change routes", Message: "x" + drainMark + " on 1.1"}, "change routes (reason: x  on 1.1)"},
		"a plain rollback":  {Note{Summary: "rollback to 1.1: drain a", Message: RollbackTo("1.1")}, "rollback to 1.1: drain a"},
		"long texts": {Note{strings.Repeat("s", 300), strings.Repeat("ä", 300), applied},
			strings.Repeat("s", 61) + "... (reason: " + strings.Repeat("ä", 86) + "...)"},
	} {
		text := c.note.Encode()
		if got := ParseNote(text); got.String() != c.want || got.Applied != c.note.Applied || len(text) > replica.MaxWhat {
			t.Errorf("%s: got %q on %v in %d bytes, want %q", name, got, got.Applied, len(text), c.want)
		}
	}
	if got := ParseNote("drain a (x) on 1.1"); got.String() != "drain a (x) on 1.1" || !got.Applied.IsZero() || got.Reason() != "" {
		t.Errorf("the text of an earlier release becomes %+v", got)
	}
}

func TestDescribe(t *testing.T) {
	plain := site("rr", listed, "")
	for name, c := range map[string]struct {
		old, next, want string
		drain           bool
	}{
		"a drain":                    {plain, site("rr", drained, ""), "drain w1", true},
		"an undrain":                 {site("rr", drained, ""), plain, "undrain w1", true},
		"a drain of a member":        {plain, site("rr", listed+","+member, ""), "drain m1", true},
		"an undrain of a member":     {site("rr", listed+","+member, ""), plain, "undrain m1", true},
		"a drain in pools":           {plain, site("rr", listed, "drained: [a1]\n"), "drain a1", true},
		"a drain in a file":          {plain, site("rr", listed, "drained: [a1]\n"+fileMark), "drain a1", false},
		"a removed drained server":   {site("rr", drained, ""), site("rr", "", ""), "remove server web/w1", false},
		"a drain and another change": {plain, site("wrr", drained, ""), "change service web; drain w1", false},
		"a comment":                  {plain, plain + "# why\n", "change the text", false},
		"a pool":                     {plain, strings.Replace(plain, "10.0.0.31", "10.0.0.32", 1), "change pool app", false},
	} {
		past := lineageOf(t, plain).Before(replica.Version{Epoch: 2})
		if got, drain := Describe(parse(t, c.old), parse(t, c.next), past); got != c.want || drain != c.drain {
			t.Errorf("%s: got %q and %t, want %q and %t", name, got, drain, c.want, c.drain)
		}
	}
}

func TestRollbacks(t *testing.T) {
	good, bad, pools := site("rr", listed, ""), site("wrr", listed, ""), "drained: [a1]\n"
	latest := (*Lineage).Latest
	undo := func(l *Lineage) (Rollback, error) { return l.Undo(replica.Version{Epoch: 1, Index: 3}) }
	for name, c := range map[string]struct {
		history []string
		plan    func(*Lineage) (Rollback, error)
		want    string
		err     error
	}{
		"after a deployment":    {history: []string{good, bad, bad + pools, bad}, plan: latest, want: good},
		"a member's drain ends": {history: []string{good, site("rr", listed+","+member, "")}, plan: latest, want: good},
		"no drain restarts": {history: []string{good, site("rr", drained+","+member, pools), site("wrr", drained+","+member, pools), bad},
			plan: latest, want: good},
		"a file's drain returns": {history: []string{good + pools + fileMark, bad}, plan: latest, want: good + pools},
		"only drains":            {history: []string{good, good + pools, good}, plan: latest, err: ErrNoEarlier},
		"a removed server stays drained": {history: []string{good, site("rr", drained, ""), site("wrr", "", ""), site("wrr", "", pools)},
			plan: undo, want: site("rr", drained, pools)},
		"ended drains return":  {history: []string{good, good + pools, good}, plan: undo, want: good + pools},
		"a later change stays": {history: []string{bad, good, bad, site("lc", listed, "")}, plan: undo, err: ErrSuperseded},
	} {
		got, err := c.plan(lineageOf(t, c.history...))
		if !errors.Is(err, c.err) || err == nil && !parse(t, string(got.Content)).Spec.Equal(parse(t, c.want).Spec) {
			t.Errorf("%s: %v\n%s\nwant %v\n%s", name, err, got.Content, c.err, c.want)
		}
	}
}

// The mark of a file's drain does not apply to the next drain of the same server.
func TestDrainAfterTheDrainOfAFile(t *testing.T) {
	doc := parse(t, site("rr", listed, "drained: [a1]\n"+fileMark))
	for _, names := range [][]string{nil, {"a1"}} {
		r, err := edit.Apply(doc.Text, func(s *spec.Spec) error { s.Distribution.Drained = names; return nil })
		if err != nil {
			t.Fatal(err)
		}
		doc = edit.Document{Text: r.Text, Spec: r.Spec}
	}
	if len(doc.CommandDrains()) != 1 {
		t.Errorf("it is not the drain of a command:\n%s", doc.Text)
	}
}

func TestCheckInEffect(t *testing.T) {
	good, changed := site("rr", listed, ""), site("wrr", "", "")
	for name, c := range map[string]struct {
		later []string
		want  error
	}{
		"nothing follows":          {},
		"drains follow":            {later: []string{site("wrr", member, "drained: [a1]\n")}},
		"another part changes":     {later: []string{strings.Replace(changed, "10.0.0.31", "10.0.0.32", 1)}},
		"it is rolled back":        {later: []string{good}, want: ErrSuperseded},
		"a value is overwritten":   {later: []string{site("lc", "", "")}, want: ErrSuperseded},
		"a removed server is back": {later: []string{site("wrr", listed, "")}, want: ErrSuperseded},
		"a later change is undone": {later: []string{site("lc", "", ""), changed}},
	} {
		l := lineageOf(t, append([]string{good, changed}, c.later...)...)
		if err := l.CheckInEffect(replica.Version{Epoch: 1, Index: 2}); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestUndonePeriods(t *testing.T) {
	var log replica.Log
	for i, note := range []Note{
		{Summary: "change web"},
		{Summary: "change web"},
		{Summary: RollbackTo("1.1"), Message: VerificationFailed + "clients fail"},
		{Summary: "change web"},
		{Summary: "drain w1", Applied: replica.Version{Epoch: 1, Index: 4}},
		{Summary: RollbackTo("1.3")},
	} {
		var err error
		text := site("rr", listed, strings.Repeat("#", i))
		log, _, err = log.Propose(1, replica.Version{}, []byte(text), replica.Meta{When: time.Unix(int64(i+1), 0), What: note.Encode()})
		if err != nil {
			t.Fatal(err)
		}
	}
	want := [][2]time.Time{{time.Unix(4, 0), time.Unix(6, 0)}, {time.Unix(2, 0), time.Unix(3, 0)}}
	if got := NewLineage(log.Acknowledge(log.Version()), spec.ParseSpec).UndonePeriods(); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
