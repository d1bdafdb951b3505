package tickets

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

// accepts reports whether a server with w accepts tickets that were issued with k.
func (w Window) accepts(k Key) bool {
	return k.Equal(w.Previous) || k.Equal(w.Current) || k.Equal(w.Next)
}

// node is a director or a member with its own clock.
type node struct {
	set    *Set
	offset time.Duration // of its clock
	drift  float64
	away   time.Duration // unreachable until this time
}

func (n *node) clock(t time.Duration) time.Duration {
	return t + n.offset + time.Duration(float64(t)*n.drift)
}

func (n *node) take(from *node, t time.Duration) {
	if n.set == nil || n.set.Version.Less(from.set.Version) {
		s, err := Decode(from.set.Encode(from.clock(t)), n.clock(t))
		if err != nil {
			panic(err)
		}
		n.set = s
	}
}

// Every member accepts the tickets of all others while keys are rotated by time and manually, members are disconnected for several periods,
// and directors fail before others have received their last changes.
func TestMembersAcceptEachOthersTickets(t *testing.T) {
	const rotate = time.Hour
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 1))
		policy := Policy{rotate, 2 * rotate}
		if seed%3 == 0 {
			policy.Lifetime -= time.Duration(r.Int64N(int64(rotate / 2)))
		}
		var members [5]node
		var directors [2]node
		for _, n := range []*node{&members[0], &members[1], &members[2], &members[3], &members[4], &directors[0], &directors[1]} {
			n.offset = time.Duration(r.Int64N(int64(1000 * time.Hour)))
			n.drift = (r.Float64() - 0.5) / 5000 // 100 millionths
		}
		active, epoch, byHand := 0, uint64(1), 0
		directors[0].set = New(Version{1, 1}, policy, directors[0].clock(0))
		for now := time.Duration(0); now < 60*rotate; now += time.Duration(r.Int64N(int64(rotate / 3))) {
			d := &directors[active]
			bump := func() { d.set.Version = Version{epoch, d.set.Version.Change + 1} }
			if d.set.Renew(d.clock(now)) {
				bump()
			}
			all := true // have this step, which a manual rotation requires
			for i := range members {
				all = all && members[i].set != nil && members[i].set.Step >= d.set.Step && members[i].away <= now
			}
			if all && r.IntN(20) == 0 {
				d.set.Rotate(d.clock(now))
				bump()
				byHand++
			}
			other := &directors[1-active]
			for i := range members {
				m := &members[i]
				if m.away <= now {
					m.take(d, now)
					if r.IntN(100) == 0 && now > 0 {
						m.away = now + time.Duration(r.Int64N(int64((Ahead-1)*rotate)))
					}
				}
				if !m.set.Advance(m.clock(now)) {
					t.Fatalf("seed %d: member %d has no keys left after %s", seed, i, now)
				}
			}
			if r.IntN(3) > 0 {
				other.take(d, now)
			}
			if other.set != nil && r.IntN(30) == 0 { // may lack the last change
				active, epoch = 1-active, epoch+1
				other.set.Renew(other.clock(now))
				other.set.Version = Version{epoch, other.set.Version.Change + 1}
			}
			for i := range members {
				for j := range members {
					a, b := members[i].set, members[j].set
					behind := max(a.Step, b.Step) - min(a.Step, b.Step)
					if behind > 1 && byHand == 0 {
						t.Fatalf("seed %d, %s: members %d and %d are %d steps apart", seed, now, i, j, behind)
					}
					// A member that missed a manual rotation may be later than a shorter lifetime allows.
					late := byHand > 0 && policy.Lifetime < 2*rotate
					if behind <= 1 && !late && !b.Window().accepts(a.Window().Current) {
						t.Fatalf("seed %d, %s: member %d at step %d rejects tickets of member %d at step %d", seed, now, j, b.Step, i, a.Step)
					}
				}
			}
		}
	}
}

func TestLifetime(t *testing.T) {
	s := New(Version{1, 1}, Policy{time.Hour, 90 * time.Minute}, 0)
	first, next := s.Window().Current, s.Window().Next
	for _, c := range []struct {
		at              time.Duration
		step            uint64
		current, accept bool // first
		due             time.Duration
	}{
		{59 * time.Minute, 1, true, true, 60 * time.Minute},
		{60 * time.Minute, 2, false, true, 90 * time.Minute},
		{89 * time.Minute, 2, false, true, 90 * time.Minute},
		{90 * time.Minute, 2, false, false, 120 * time.Minute},
	} {
		if !s.Advance(c.at) || s.Step != c.step || s.Window().Current.Equal(first) != c.current || s.Window().accepts(first) != c.accept || s.Due() != c.due {
			t.Errorf("after %s: step %d, due %s", c.at, s.Step, s.Due())
		}
	}
	if !s.Window().Current.Equal(next) {
		t.Error("the new current key is not the previous next key")
	}
	if s.Advance(100*time.Hour) || s.Step != 1+Ahead {
		t.Errorf("step %d without a director", s.Step)
	}
	if !s.Renew(100*time.Hour) || s.Since != 100*time.Hour || !s.Advance(100*time.Hour) {
		t.Errorf("after a long pause: step %d since %s", s.Step, s.Since)
	}
}

// Keys are never printed, whatever the format.
func TestKeysAreNotPrinted(t *testing.T) {
	s := New(Version{1, 1}, DefaultPolicy, 0)
	var log bytes.Buffer
	w := s.Window()
	slog.New(slog.NewJSONHandler(&log, nil)).Info("x", "set", s, "window", w, "key", w.Current)
	slog.New(slog.NewTextHandler(&log, nil)).Info("x", "set", s, "window", w, "key", w.Current)
	b, err := json.Marshal(w)
	if err != nil {
		t.Fatal(err)
	}
	text := log.String() + string(b) + fmt.Sprintf("%v %+v %#v %s %x %q %d", w, w, w, w, w, w, w) + fmt.Sprintf("%v %+v %s", s, s, s.keys)
	for _, k := range s.keys {
		part := k.b[8:12]
		for _, shown := range []string{string(part), fmt.Sprintf("%x", part), fmt.Sprintf("%X", part), strings.Trim(fmt.Sprint(part), "[]"),
			strings.Trim(fmt.Sprintf("%#v", part), "[]byte{}"), base64.StdEncoding.EncodeToString(k.b[6:12]), strings.ReplaceAll(strings.Trim(fmt.Sprint(part), "[]"), " ", ",")} {
			if strings.Contains(text, shown) {
				t.Fatalf("a key was printed as %q in %s", shown, text)
			}
		}
	}
}

func TestFiles(t *testing.T) {
	s := New(Version{1, 1}, DefaultPolicy, 0)
	w := s.Window()
	file := func(f Format) map[string]string {
		out := make(map[string]string)
		for _, x := range w.Files(f) {
			out[x.Suffix] = string(x.Content)
		}
		return out
	}
	previous, current, next := string(w.Previous.b[:]), string(w.Current.b[:]), string(w.Next.b[:])
	if got := file(Nginx); got[""] != current || got[".previous"] != previous || got[".next"] != next || len(got) != 3 {
		t.Error("nginx")
	}
	lines := strings.Split(file(HAProxy)[""], "\n")
	for i, want := range []string{previous, current, next, ""} {
		if got, err := base64.StdEncoding.DecodeString(lines[i]); err != nil || string(got) != want {
			t.Errorf("haproxy: line %d", i+1)
		}
	}
	if got := file(Apache)[""]; got != current[:48] {
		t.Error("apache")
	}
	if got := file(Raw)[""]; got != current+previous+next {
		t.Error("raw")
	}
}

func FuzzDecode(f *testing.F) {
	s := New(Version{3, 7}, Policy{time.Hour, 90 * time.Minute}, 0)
	f.Add(s.Encode(time.Minute))
	f.Add(s.Encode(time.Minute)[:200])
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := Decode(b, time.Hour)
		if err != nil {
			return
		}
		if again := s.Encode(time.Hour); !bytes.Equal(again[:headerSize-2], b[:headerSize-2]) || !bytes.Equal(again[headerSize-1:], b[headerSize-1:]) {
			t.Errorf("%x became %x", b, again)
		}
		s.Advance(2 * time.Hour)
		s.Renew(3 * time.Hour)
		if now := s.Due(); now <= 3*time.Hour {
			t.Errorf("due at %s", now)
		}
	})
}

func TestVersion(t *testing.T) {
	v, err := ParseVersion("7.12")
	if err != nil || v != (Version{7, 12}) || v.String() != "7.12" || !v.Less(Version{8, 1}) || !v.Less(Version{7, 13}) || v.Less(v) {
		t.Errorf("%v, %v", v, err)
	}
	for _, bad := range []string{"", "7", "7.", ".1", "7.x", "-1.2", "7.1.2"} {
		if v, err := ParseVersion(bad); err == nil {
			t.Errorf("%q is %v", bad, v)
		}
	}
}
