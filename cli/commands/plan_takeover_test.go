package commands

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestTakeoverRejectsIncompleteInput(t *testing.T) {
	site := filetest.Temp(t, "site.yaml", "vips: [10.0.0.100]\nservices: []\n")
	own := filepath.Join(filepath.Dir(site), "other.yaml")
	filetest.Write(t, own, "director: {interface: lo}\ncluster: {name: a, key_file: k, voters: [{name: a, address: 10.0.0.5}]}\n")
	for options, want := range map[string]string{
		"-f " + site + " --accept vip/10.0.0.100":           "--accept requires --takeover",
		"-f " + site + " --takeover --ownership all":        "remove --ownership",
		"-f " + site + " --takeover --config /no/such/file": "needs the director's file, which --config names",
		"-f " + own + " --takeover":                         "name the specification with -f",
	} {
		if status, _, errs := drover(t.Context(), "", strings.Fields("plan "+options)...); status != 2 || !strings.Contains(errs, want) {
			t.Errorf("%s: exit status %d: %s", options, status, errs)
		}
	}
}

// A new restriction of the unit must also apply to the scripts of a takeover. TestTakeoverInTheSandbox in packaging runs them.
func TestTakeoverCopiesEachRestrictionOfTheUnit(t *testing.T) {
	_, privileges, found := strings.Cut(filetest.Read(t, "../../packaging/drover-director.service"), "\n# Privileges.")
	if !found {
		t.Fatal("the unit has no section on privileges")
	}
	privileges, _, _ = strings.Cut(privileges, "[Install]")
	for _, m := range regexp.MustCompile(`(?m)^(\w+)=`).FindAllStringSubmatch(privileges, -1) {
		if !slices.Contains(strings.Split(sandboxProperties, ","), m[1]) {
			t.Errorf("sandboxProperties lacks %s", m[1])
		}
	}
}
