package bans

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
)

func prefixes(texts ...string) (out []netip.Prefix) {
	for _, text := range texts {
		out = append(out, netip.MustParsePrefix(text))
	}
	return out
}

func idsOf(s *set) map[id]bool {
	out := make(map[id]bool)
	for r := range s.all() {
		out[r.id] = true
	}
	return out
}

// Offers arrive late, twice and in pages. In the end, each director has exactly the bans that nobody has lifted.
func TestSetsConverge(t *testing.T) {
	large := slices.Repeat(prefixes("192.0.2.0/24"), maxOffer/prefixSize/2)
	for seed := range uint64(30) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		sets, want := []*set{newSet(), newSet(), newSet()}, make(map[id]bool)
		type message struct {
			to *set
			*offer
		}
		var sent []message
		for range 200 {
			i := rnd.IntN(len(sets))
			s, origin := sets[i], fmt.Sprint(i)
			switch records := slices.Collect(s.all()); rnd.IntN(5) {
			case 0, 1:
				r := &record{id: id{origin, s.seen[origin] + 1}, Prefixes: large[:1+rnd.IntN(2)*(len(large)-1)]}
				s.apply(&delta{Add: []*record{r}})
				want[r.id] = true
			case 2:
				if len(records) > 0 {
					lifted := records[rnd.IntN(len(records))].id
					s.apply(&delta{Drop: []id{lifted}})
					delete(want, lifted)
				}
			case 3:
				sent = append(sent, message{s, sets[rnd.IntN(len(sets))].offer(s.seen)})
			case 4:
				if len(sent) > 0 {
					m := sent[rnd.IntN(len(sent))]
					m.to.apply(m.to.merge(m.offer))
				}
			}
		}
		for _, pair := range [][2]int{{0, 1}, {0, 2}, {1, 0}, {2, 0}} {
			for to, more := sets[pair[0]], true; more; {
				o := sets[pair[1]].offer(to.seen)
				to.apply(to.merge(o))
				more = o.More
			}
		}
		for i, s := range sets {
			if got := idsOf(s); !maps.Equal(got, want) || s.digest() != sets[0].digest() {
				t.Fatalf("seed %d: director %d has %d bans, want %d", seed, i, len(got), len(want))
			}
		}
	}
}

func open(t *testing.T, dir string) *Store {
	t.Helper()
	s, err := Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *Store) add(ctx context.Context, list string, p ...netip.Prefix) error {
	return s.change(ctx, func(x *set) (*delta, error) { return planBan(x, &record{List: list, Prefixes: p}, Caller{}, s.origin) })
}

func banned(s *Store) string {
	list := slices.Clone(s.Banned().Prefixes[""])
	slices.SortFunc(list, netip.Prefix.Compare)
	return fmt.Sprint(list)
}

// Later releases must read this file.
func TestStoredFormat(t *testing.T) {
	const stored = `{"add":[{"origin":"a","number":1,"prefixes":["203.0.113.0/24","2001:db8::/32"],"list":"drop","by":"root@d1",` +
		`"since":"2027-01-08T12:00:00Z"},{"origin":"a","number":2,"prefixes":["192.0.2.1/32"],"by":"root@d1",` +
		`"since":"2027-01-08T12:00:00Z"}],"seen":{"a":2}}
{"add":[{"origin":"b","number":1,"prefixes":["192.0.2.2/32"],"reason":"r","by":"jail@192.0.2.9","user":"jail",` +
		`"since":"2027-01-08T12:00:00Z","until":"2999-01-01T00:00:00Z"}],"drop":[{"origin":"a","number":2}],"seen":{"b":1}}
`
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "bans.jsonl"), []byte(stored), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := banned(open(t, dir)); got != "[192.0.2.2/32 203.0.113.0/24 2001:db8::/32]" {
		t.Errorf("the bans are %s", got)
	}
}

// A process can be killed after any byte.
func TestJournalOpensAfterAKill(t *testing.T) {
	dir := t.TempDir()
	s, path := open(t, dir), filepath.Join(dir, journalFile)
	states := make(map[int]string) // by the size of the file
	for _, x := range [][2]string{{"", "192.0.2.1/32"}, {"a", "198.51.100.0/24"}, {"a", "203.0.113.0/24"}} {
		if err := s.add(t.Context(), x[0], prefixes(x[1])...); err != nil {
			t.Fatal(err)
		}
		states[s.journal.first+s.journal.rest] = banned(s)
	}
	content, _ := os.ReadFile(path)
	want := ""
	for size := s.journal.first; size <= len(content); size++ {
		if state, complete := states[size]; complete {
			want = state
		} else if size%37 != 0 {
			continue
		}
		if err := os.WriteFile(path, content[:size], 0o600); err != nil {
			t.Fatal(err)
		}
		next := open(t, dir)
		if got := banned(next); got != want {
			t.Fatalf("after %d bytes: got %s, want %s", size, got, want)
		}
		if err := next.add(t.Context(), "", prefixes("2001:db8::/32")...); err != nil || banned(open(t, dir)) != banned(next) {
			t.Fatalf("after %d bytes, the next ban is lost: %v", size, err)
		}
	}
}

func TestDamagedJournalIsKept(t *testing.T) {
	dir := t.TempDir()
	const content = `{"add":[{"origin":"a","number":1,"prefixes":["192.0.2.1/32"],"by":"x"}]}` + "\n\x00\x00\n{}\n"
	if err := os.WriteFile(filepath.Join(dir, journalFile), []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := Open(dir)
	kept, _ := os.ReadFile(filepath.Join(dir, journalFile+".damaged"))
	if banned(s) != "[192.0.2.1/32]" || !strings.Contains(fmt.Sprint(err), "bans.jsonl:2") || string(kept) != content {
		t.Errorf("got %s, %v, and kept %q", banned(s), err, kept)
	}
}

func TestJournalDoesNotGrowWithReplacedLists(t *testing.T) {
	dir := t.TempDir()
	s, list := open(t, dir), slices.Repeat(prefixes("2001:db8:aaaa:bbbb:cccc:dddd:eeee:ffff/128"), 8000)
	for range 10 {
		if err := s.add(t.Context(), "a", list...); err != nil {
			t.Fatal(err)
		}
	}
	info, err := os.Stat(filepath.Join(dir, journalFile))
	if err != nil || info.Size() > 2*minRewrite+1<<19 || len(open(t, dir).Banned().Prefixes[""]) != len(list) {
		t.Errorf("got %v, %v", info, err)
	}
}

// numbered returns the change that adds records of the origin a to an empty set.
func numbered(records ...*record) *delta {
	for i, r := range records {
		r.id = id{"a", uint64(i + 1)}
	}
	return &delta{Add: records}
}

func TestSetIgnoresRepeatedAndInvalidRecords(t *testing.T) {
	s, d := newSet(), numbered(&record{Prefixes: prefixes("203.0.113.1/32")}, new(record))
	s.apply(d)
	s.apply(d)
	if got := slices.Collect(s.all()); len(got) != 1 {
		t.Errorf("got %d records", len(got))
	}
	if again := s.merge(&offer{Records: []*record{nil, d.Add[0]}}); !again.empty() {
		t.Errorf("a repeated offer is the change %+v", again)
	}
}

// A site without bans publishes nothing.
func TestOnlyAnUnusedSetHasNoDigest(t *testing.T) {
	s := newSet()
	if got := s.digest(); got != "" {
		t.Errorf("an unused set has the digest %q", got)
	}
	s.apply(&delta{Seen: numbers{"a": 1}})
	if s.digest() == "" {
		t.Error("after an unban, the set has no digest")
	}
}

func TestLargeOffersArePaged(t *testing.T) {
	s, large := newSet(), slices.Repeat(prefixes("192.0.2.0/24"), maxOffer/prefixSize)
	s.apply(numbered(&record{Prefixes: large}, &record{Prefixes: large}))
	if o := s.offer(nil); len(o.Records) != 1 || !o.More {
		t.Errorf("got %d records, and more: %t", len(o.Records), o.More)
	}
}

func TestListsAreShownByTheirSize(t *testing.T) {
	one := prefixes("203.0.113.1/32")
	if b := (&record{Prefixes: one}).ban(); b.Prefix != one[0] || b.Prefixes != 0 {
		t.Errorf("a single ban: %+v", b)
	}
	if b := (&record{Prefixes: one, List: "drop"}).ban(); b.Prefix.IsValid() || b.Prefixes != 1 {
		t.Errorf("a list: %+v", b)
	}
}

func TestExpiry(t *testing.T) {
	const forever = 0
	now := time.Now().Round(0)
	for _, tc := range []struct {
		name       string
		ends       []time.Duration // of the bans, from now
		size, kept int             // prefixes in each; records that stay
		next       time.Duration
	}{
		{"no end", []time.Duration{forever}, 1, 1, forever},
		{"the earliest end", []time.Duration{time.Hour, time.Minute, 2 * time.Hour, forever}, 1, 4, time.Minute},
		{"expired recently", []time.Duration{-time.Hour}, 1, 1, keepExpired},
		{"expired, next to one in force", []time.Duration{-time.Hour, time.Minute}, 1, 2, time.Minute},
		{"expired long ago", []time.Duration{-keepExpired, time.Minute}, 1, 1, time.Minute},
		{"too many have expired", []time.Duration{-time.Hour, -time.Hour}, api.MaxBannedPrefixes/2 + 1, 1, keepExpired},
	} {
		s, list := open(t, ""), make([]netip.Prefix, tc.size)
		at := func(d time.Duration) time.Time {
			if d == forever {
				return time.Time{}
			}
			return now.Add(d)
		}
		var records []*record
		for _, end := range tc.ends {
			records = append(records, &record{Prefixes: list, Until: at(end)})
		}
		s.set.apply(numbered(records...))
		if next := s.expire(now); !next.Equal(at(tc.next)) || len(idsOf(s.set)) != tc.kept {
			t.Errorf("%s: %d records stay, and the next call is due after %s", tc.name, len(idsOf(s.set)), next.Sub(now))
		}
	}
}

// Otherwise the filter would sort all lists again for each ban.
func TestBannedPrefixesAreSorted(t *testing.T) {
	s := newSet()
	s.apply(numbered(&record{Prefixes: prefixes("203.0.113.0/25")}, &record{Prefixes: prefixes("203.0.113.0/24")},
		&record{Prefixes: prefixes("192.0.2.0/24")}, &record{List: "drop", Prefixes: prefixes("198.18.0.0/24", "204.0.0.0/24")}))
	want := prefixes("192.0.2.0/24", "198.18.0.0/24", "203.0.113.0/24", "203.0.113.0/25", "204.0.0.0/24")
	if got := s.prefixes()[""]; !slices.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}
