package daemon

import (
	"bytes"
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/textfile"
)

// hasEnd reports whether a file ends with a newline, or is a JSON object, of which a part is never valid. It returns previous for a
// file that cannot be read, which the reload reports.
func hasEnd(path string, previous bool) bool {
	b, err := conf.ReadFile(path)
	if err != nil {
		return previous
	}
	b = textfile.DecodeAny(b)
	return bytes.HasSuffix(b, []byte("\n")) || bytes.HasPrefix(b, []byte("{"))
}

// fillsDisk reports whether a file ends at the end of a block, and its file system has no space for another one.
func fillsDisk(path string) bool {
	var file unix.Stat_t
	var disk unix.Statfs_t
	if unix.Stat(path, &file) != nil || unix.Statfs(path, &disk) != nil {
		return false
	}
	full := disk.Blocks > 0 && disk.Bavail == 0 && disk.Flags&unix.ST_RDONLY == 0
	return full && file.Size%max(int64(disk.Bsize), 1) == 0
}

// checkComplete returns an error if a changed file looks like the result of a failed copy. The first part of a YAML file is often valid.
// hadEnd is the result of [hasEnd] for the previous version, because some templates never write a final newline.
func checkComplete(path string, hadEnd bool) error {
	const fix = "write the whole file again, or reload the daemon to accept it"
	switch {
	case hadEnd && !hasEnd(path, hadEnd):
		return fmt.Errorf("%s may be truncated, because it no longer ends with a newline: %s", path, fix)
	case fillsDisk(path):
		return fmt.Errorf("%s may be truncated, because its file system is full: %s", path, fix)
	}
	return nil
}
