package ipvs

import (
	"context"
	"os"
	"testing"
)

func TestEndedContextRunsNoModprobe(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	if err := os.WriteFile(dir+"/modprobe", []byte("#!/bin/sh\n: >$0.ran\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for _, ctx := range []context.Context{ended, t.Context()} {
		err := LoadScheduler(ctx, "nosuch")
		_, absent := os.Stat(dir + "/modprobe.ran")
		if runs := ctx.Err() == nil; (err == nil) != runs || (absent == nil) != runs {
			t.Errorf("with a context whose error is %v: got %v, and from its trace %v", ctx.Err(), err, absent)
		}
	}
}

func TestExtraModules(t *testing.T) {
	for osRelease, want := range map[string]string{
		"NAME=\"Red Hat Enterprise Linux\"\nID=\"rhel\"\nID_LIKE=\"fedora\"\n": "kernel-modules-extra",
		"ID=\"almalinux\"\nID_LIKE=\"rhel centos fedora\"\n":                   "kernel-modules-extra",
		"ID=ubuntu\nID_LIKE=debian\n":                                          "linux-modules-extra",
		"ID=debian\n":                                                          "",
		"":                                                                     "",
	} {
		if got := extraModules(osRelease); got != want {
			t.Errorf("%q: %q, want %q", osRelease, got, want)
		}
	}
}
