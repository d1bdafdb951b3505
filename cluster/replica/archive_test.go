package replica

import (
	"fmt"
	"slices"
	"testing"
)

// startArchiving starts a director whose routine changes are those by "deployer".
func (r *room) startArchiving(t *testing.T, name, dir string) *Replicator {
	t.Helper()
	s, err := open(r.disk[name])
	if err == nil {
		s.archive, err = open(r.disk[dir])
	}
	if err != nil {
		t.Fatal(err)
	}
	rep, err := New(Options{Node: name, Store: s, Peers: seat{r, name}, Routine: func(e Entry) bool { return e.Who == "deployer" }})
	if err != nil {
		t.Fatal(err)
	}
	r.all[name] = rep
	return rep
}

func mustChange(t *testing.T, rep *Replicator, epoch uint64, who string, times int) {
	t.Helper()
	for range times {
		content := fmt.Appendf(nil, "%s %d", who, rep.Log().Version().Index+1)
		if _, err := rep.Change(t.Context(), epoch, Version{}, content, Meta{Who: who}); err != nil {
			t.Fatal(err)
		}
	}
}

// applied returns the committed changes of a history that are not routine.
func applied(l Log) (out []Version) {
	for _, e := range l.List() {
		if _, err := l.Get(e.Change); err == nil && e.Who != "deployer" && l.Outcome(e.Change) == Committed {
			out = append(out, e.Change)
		}
	}
	return out
}

func TestRoutineChangesDisplaceNoOthers(t *testing.T) {
	r := newRoom(t, "a", "b", "absent", "old") // old has no archive, like earlier releases
	for _, name := range []string{"a", "b", "absent"} {
		r.disk[name+"/archive"] = newMemDisk()
		r.startArchiving(t, name, name+"/archive")
	}
	r.set(r.down, "absent", true)
	mustChange(t, r.all["a"], 1, "admin", MaxHistory)
	mustChange(t, r.all["a"], 1, "deployer", MaxHistory+10)
	mustChange(t, r.all["b"], 2, "admin", 1)
	mustChange(t, r.all["a"], 3, "deployer", MaxHistory+10)
	want := []Version{{2, 2*MaxHistory + 11}}
	for i := uint64(MaxHistory); i > 1; i-- {
		want = append(want, Version{1, i})
	}
	r.set(r.down, "absent", false)
	for _, pair := range [][2]string{{"absent", "old"}, {"absent", "b"}, {"old", "a"}} {
		if err := r.all[pair[0]].CatchUp(t.Context(), pair[1]); err != nil {
			t.Fatal(pair, err)
		}
	}
	for name, rep := range map[string]*Replicator{
		"the active director":            r.all["a"],
		"a standby after its restart":    r.startArchiving(t, "b", "b/archive"),
		"one that has missed everything": r.all["absent"],
	} {
		if got := applied(rep.History()); !slices.Equal(got, want) || rep.Log().HasGap() {
			t.Errorf("%s has %v, want %v", name, got, want)
		}
		if rep.Log().Digest().Hash != r.all["old"].Log().Digest().Hash {
			t.Errorf("the log of %s differs from an earlier release's", name)
		}
	}
}

func TestDiscardedChangeIsNotArchived(t *testing.T) {
	r := newRoom(t, "a", "b")
	r.disk["archive"] = newMemDisk()
	b := r.startArchiving(t, "b", "archive")
	mustChange(t, r.all["a"], 1, "admin", 1)
	_, lost := mustPropose(t, b.Log(), 1, "lost")
	if err := b.Receive(lost, Version{1, 1}); err != nil {
		t.Fatal(err)
	}
	mustChange(t, r.all["a"], 2, "deployer", MaxHistory+1)
	if got := applied(b.History()); !slices.Equal(got, []Version{{1, 1}}) {
		t.Errorf("got %v, want only the first version", got)
	}
}
