package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func TestReport(t *testing.T) {
	var log strings.Builder
	printer{&log, "keepalived", "a"}.print("idle", 4)
	printer{&log, "drover", "a"}.print("idle", 10)
	printer{&log, "drover", "a"}.print("page", 25)
	all := make(results)
	all.read("noise\n" + log.String())
	for _, tc := range []struct {
		row  row
		want string
	}{
		{row{measure: "a/idle", limit: 10, hasPeer: true}, "<nil>"},
		{row{measure: "a/idle", limit: 9.9, hasPeer: true}, "10.0 exceeds the limit of 9.9"},
		{row{measure: "a/idle", limit: 2.5, hasPeer: true, isRatio: true}, "<nil>"},
		{row{measure: "a/idle", limit: 2.4, hasPeer: true, isRatio: true}, "2.5 exceeds"},
		{row{measure: "a/page", minus: "a/idle", limit: 15}, "<nil>"},
		{row{measure: "a/page", minus: "a/idle", limit: 14}, "15.0 exceeds"},
		{row{measure: "a/page", limit: 30, hasPeer: true}, "keepalived, a/page: it was not measured"},
		{row{measure: "a/other", limit: 30}, "drover, a/other: it was not measured"},
	} {
		if err := all.report(io.Discard, []row{tc.row}); !strings.Contains(fmt.Sprint(err), tc.want) {
			t.Errorf("%+v: got %v, want %s", tc.row, err, tc.want)
		}
	}
}

// keepalived does its work in child processes.
func TestUsageIncludesChildren(t *testing.T) {
	child := exec.CommandContext(t.Context(), "sleep", "1000")
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = child.Wait() })
	members, err := family(os.Getpid())
	if want := []int{os.Getpid(), child.Process.Pid}; err != nil || !slices.Equal(members, want) {
		t.Errorf("got %v and %v, want %v", members, err, want)
	}
	u, err := readUsage(os.Getpid())
	if err != nil || min(u.instructions, u.wakeUps, u.memory) <= 0 {
		t.Errorf("got %+v and %v", u, err)
	}
}
