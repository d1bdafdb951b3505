package rolehook

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/controller/director"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

func TestActiveRunsAgainAfterARepair(t *testing.T) {
	f := newFixture(t)
	f.setRole(director.RoleState{Active: true, Epoch: 1})
	f.Set([]notifyconf.Hook{f.hook("")})
	await := func(want ...string) {
		t.Helper()
		polltest.Until(t, strings.Join(want, " "), func() bool {
			return slices.Equal(strings.Fields(filetest.Read(t, filepath.Join(f.dir, "calls"))), want)
		})
	}
	await("active1")
	f.setRole(director.RoleState{Active: true, Epoch: 1, Repairs: 1})
	await("active1", "active1")
	f.setRole(director.RoleState{Active: true, Epoch: 1, Repairs: 2}) // which waits for the pause
	await("active1", "active1", "active1")
}
