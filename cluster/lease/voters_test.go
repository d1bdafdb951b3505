package lease

import (
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// Keepers with lists of voters on disk elect a director, which orders the list. Voting works as before.
func TestKeepersSaveVoters(t *testing.T) {
	dir := t.TempDir()
	inMeshOf(t, dir, func(t *testing.T, m *mesh) {
		for _, name := range []string{"d1", "d2"} {
			if err := m.nodes[name].SetEligible(t.Context(), group, true, ""); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(10 * time.Second)
		synctest.Wait()
		st, err := m.nodes["d1"].Status(t.Context(), group)
		if err != nil || st.Holder == "" || st.Voters.New != "d1,d2,w" || st.Voters.Epoch == 0 {
			t.Errorf("%+v, %v", st, err)
		}
		for _, name := range []string{"d1", "d2", "w"} {
			f, err := OpenVoters(dir, name)
			if got := f.Lists()[group]; err != nil || got != st.Voters || !f.Names(name) || f.Names("d") {
				t.Errorf("%s has saved %+v, %v", name, got, err)
			}
		}
	})
}

func TestVoterFile(t *testing.T) {
	dir := t.TempDir()
	f, err := OpenVoters(dir, "d1")
	if err != nil || f.Lists() == nil {
		t.Fatal(err)
	}
	a := election.VoterList{Epoch: 7, Step: 2, Old: "d1,d2,w", New: "d1,d2,x"}
	b := election.VoterList{Epoch: 9, Step: 1, Old: "d1", New: "d1"}
	for _, lists := range []map[string]election.VoterList{{"a": b, "b": b}, {"a": a}} { // b remains although the group is no longer configured
		if err := f.write(Membership{Lists: lists}); err != nil {
			t.Fatal(err)
		}
	}
	again, err := OpenVoters(dir, "d1")
	if got := again.Lists(); err != nil || !reflect.DeepEqual(got, map[string]election.VoterList{"a": a, "b": b}) {
		t.Errorf("read %+v, %v", got, err)
	}
	path := filepath.Join(dir, "voters-d1")
	for _, bad := range []string{"", "{", `{"a":{"epoch":1,"voters":["b","a"]}}`, `{"a":{"epoch":1}}`, "\x00\x00"} {
		filetest.Write(t, path, bad)
		f, err := OpenVoters(dir, "d1")
		if err == nil || !strings.Contains(err.Error(), path) || len(f.Lists()) > 0 {
			t.Errorf("%q: %v, %v", bad, f.Lists(), err)
		}
		if err := f.write(Membership{Lists: map[string]election.VoterList{"a": a}}); err != nil {
			t.Errorf("it cannot be replaced: %v", err)
		}
	}
}
