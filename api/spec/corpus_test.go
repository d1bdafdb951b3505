package spec

import (
	"errors"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/golden"
)

// Each file in testdata/bad has one error. Its first line has the expected message: "# want: LINE:COLUMN: text", or "# want: text" without a
// location.
func TestBadFiles(t *testing.T) {
	paths, err := filepath.Glob(filepath.Join("testdata", "bad", "*.yaml"))
	if err != nil || len(paths) < 60 {
		t.Fatalf("%d files, %v", len(paths), err)
	}
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".yaml"), func(t *testing.T) {
			first, rest, _ := strings.Cut(filetest.Read(t, path), "\n")
			want, ok := strings.CutPrefix(first, "# want: ")
			if !ok {
				t.Fatalf("the first line is %q", first)
			}
			f, err := Load(path)
			var es conf.Errors
			if !errors.As(err, &es) || f != nil {
				t.Fatalf("got %v, %v", f, err)
			}
			if len(es) != 1 {
				t.Errorf("want one complaint, got %d:\n%v", len(es), err)
			}
			got := strings.TrimPrefix(strings.TrimPrefix(strings.TrimPrefix(es[0].Error(), path), ":"), " ")
			if strings.ContainsAny(got, "\n") {
				t.Errorf("the complaint has more than one line: %q", got)
			}
			if *golden.Update {
				filetest.Write(t, path, "# want: "+got+"\n"+rest)
				return
			}
			if got != want {
				t.Errorf("\n got %s\nwant %s", got, want)
			}
			// The error has a location, unless it does not concern a specific place.
			if !regexp.MustCompile(`^\d+:\d+: `).MatchString(got) {
				t.Errorf("no line and column: %s", got)
			}
		})
	}
}

func TestGoodFiles(t *testing.T) {
	paths, err := filepath.Glob(filepath.Join("testdata", "good", "*.yaml"))
	if err != nil || len(paths) == 0 {
		t.Fatal(paths, err)
	}
	for _, path := range paths {
		f, err := Load(path)
		if err != nil {
			t.Errorf("%v", err)
			continue
		}
		again, err := Parse(path, f.Format())
		if err != nil || !again.Spec.Equal(&f.Spec) || again.Director != f.Director {
			t.Errorf("%s: does not read back from its own format: %v\n%s", path, err, f.Format())
		}
	}
}
