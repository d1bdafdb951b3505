package keepalived

import (
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"time"
)

// Version is a release of keepalived, as major*10000 + minor*100 + patch. 0 means unknown.
type Version int

// Releases that read a file in another way than their predecessors.
const (
	startsNoShell Version = 20000
	baseline      Version = 20207 // Debian 12 has it; its reading applies if the version is unknown
	unescapesOnce Version = 20302
	knowsEnv      Version = 20400
)

func (v Version) String() string { return fmt.Sprintf("%d.%d.%d", v/10000, v/100%100, v%100) }

// versionTimeout limits the run of keepalived --version.
const versionTimeout = 10 * time.Second

// InstalledVersion returns the version of keepalived on this host; 0 if it has none.
func InstalledVersion(ctx context.Context) Version {
	ctx, cancel := context.WithTimeout(ctx, versionTimeout)
	defer cancel()
	for _, name := range []string{"keepalived", "/usr/local/sbin/keepalived", "/usr/sbin/keepalived"} {
		cmd := exec.CommandContext(ctx, name, "--version")
		cmd.WaitDelay = time.Second
		out, _ := cmd.CombinedOutput() // only the text matters
		if m := regexp.MustCompile(`Keepalived v(\d+)\.(\d+)\.(\d+)`).FindSubmatch(out); m != nil {
			var v Version
			for _, part := range m[1:] {
				n, _ := strconv.Atoi(string(part))
				v = v*100 + Version(n)
			}
			return v
		}
	}
	return 0
}

// dialect selects the reading of lines that differ between versions.
type dialect struct{ installed func() Version }

// has reports whether the version that applies is at least a release.
func (d dialect) has(release Version) bool {
	if v := d.installed(); v != 0 {
		return v >= release
	}
	return baseline >= release
}

// String states which reading applies, for notes.
func (d dialect) String() string {
	if v := d.installed(); v != 0 {
		return fmt.Sprintf("the import reads it like the installed %s", v)
	}
	return fmt.Sprintf("keepalived is not installed here, so the import reads it like %s", baseline)
}
