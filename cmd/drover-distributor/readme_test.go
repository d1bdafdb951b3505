package main

import (
	"bytes"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/doccode"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// The README's configuration of a standalone distributor must be valid, and its command must work.
func TestReadme(t *testing.T) {
	page, err := doccode.Read("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, command, _ := strings.Cut(filetest.Read(t, "../../README.md"), "`drover-distributor ")
	command, _, _ = strings.Cut(command, "`")
	args := strings.Fields(command)
	if len(args) != 2 || args[0] != "--config" || len(page.Named(args[1])) != 1 {
		t.Fatalf("the README has no file for drover-distributor %s", command)
	}
	path := filetest.Temp(t, args[1], page.Named(args[1])[0])
	var out, errs bytes.Buffer
	if status := run([]string{"drover-distributor", "--check", "--config", path}, &out, &errs); status != 0 || errs.Len() > 0 {
		t.Errorf("exit status %d, %s%s", status, &out, &errs)
	}
}
