package doctor

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// both is a host that is a director and a real server.
func both() *Facts {
	f, s := goodDirector(), goodServer()
	f.RealServer, f.Daemons = s.RealServer, append(f.Daemons, s.Daemons...)
	f.link("lo").Addrs = append(f.link("lo").Addrs, prefixes("10.0.0.100/32")...)
	return f.settled()
}

func TestRoleLimitsTheReport(t *testing.T) {
	for name, x := range map[string]struct {
		role  Role
		fault func(*Facts)
		want  string
	}{
		"the VIP on lo belongs to the real server": {Director, func(*Facts) {}, ""},
		"a fault of the director":                  {Director, func(f *Facts) { f.Modules[0].There = false }, "module"},
		"a fault of the other role":                {RealServer, func(f *Facts) { f.Modules[0].There = false }, ""},
		"the other daemon is stopped":              {Director, func(f *Facts) { f.Daemons[1].PID = 0 }, ""},
		"a fault of both":                          {RealServer, func(f *Facts) { f.Clock.Synchronised = false }, "clock"},
	} {
		f := both()
		f.reported = []Role{x.role}
		x.fault(f)
		var got []string
		for _, y := range Examine(f) {
			got = append(got, y.ID)
		}
		if strings.Join(got, " ") != x.want {
			t.Errorf("%s: found %q, want %q", name, got, x.want)
		}
	}
}

// Packages install sample files for all roles, and operators edit some of them.
func TestSampleFilesAssignNoRole(t *testing.T) {
	samples, err := filepath.Glob("../../packaging/starter/*.yaml")
	if err != nil || len(samples) != len(Roles()) {
		t.Fatalf("the package has the samples %q, %v", samples, err)
	}
	dir := t.TempDir()
	for _, path := range samples {
		filetest.Write(t, filepath.Join(dir, filepath.Base(path)), must(os.ReadFile(path)))
	}
	read := func(o Options) (*Facts, error) {
		o.Dir = dir
		f := new(Facts)
		for _, r := range Roles() {
			if err := f.readDaemon(r, Daemon{}, &o); err != nil {
				return f, err
			}
		}
		return f, nil
	}
	if f, err := read(Options{}); err != nil || len(f.Daemons) != 0 {
		t.Errorf("only sample files: %+v, %v", f.Daemons, err)
	}
	if _, err := read(Options{Roles: []Role{Director}}); err == nil {
		t.Error("a sample was accepted for a role that was asked for")
	}
	edited := filepath.Join(dir, "realserver.yaml")
	filetest.Write(t, edited, append(must(os.ReadFile(edited)), "vips: [10.0.0.100]\n"...))
	if f, err := read(Options{}); err != nil || len(f.Daemons) != 1 || f.RealServer == nil {
		t.Errorf("with a real server: %+v, %v", f.Daemons, err)
	}
	// An error in one file does not hide problems in other files.
	filetest.Write(t, filepath.Join(dir, "director.yaml"), "vip: []\n")
	if f, err := read(Options{}); err != nil || len(f.Daemons) != 2 || f.Daemons[0].Invalid == nil || f.RealServer == nil {
		t.Errorf("with an invalid file: %+v, %v", f.Daemons, err)
	}
}
