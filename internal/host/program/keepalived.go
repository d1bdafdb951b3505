package program

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// keepalivedCommand matches a line of a script that controls keepalived, or looks for its process. It does not match a path such as
// /etc/keepalived/check.sh, or a message that only has the name.
var keepalivedCommand = regexp.MustCompile(`(?m)^[^#\n]*(` +
	`\b(systemctl|supervisorctl|initctl|monit|docker|p?kill|killall|pidof|pgrep)\s([^\n;&|>#]*[\s"'/])?` +
	`|\b(service|ps +-C|grep( +-[^v\s]+)*) +["']?` +
	`|init\.d/` +
	`)keepalived(\.service|\.pid)?($|[^\w./-])`)

// KeepalivedScan finds the commands that depend on a running keepalived. It has the results for the files that it has read, by path.
type KeepalivedScan map[string]bool

// Finds reports whether a command, or a script that it names, controls keepalived or looks for its process. It runs nothing, and does not
// follow the scripts that a script calls.
func (s KeepalivedScan) Finds(argv []string) bool {
	if hasKeepalivedCommand(strings.Join(argv, " ")) || s.inFile(Wrapped(argv)) {
		return true
	}
	const programArgs = 5 // enough for a negated tracker: /bin/sh -c '! "$@"' sh PROGRAM
	for _, arg := range argv[:min(len(argv), programArgs)] {
		if s.inFile(arg) {
			return true
		}
	}
	return false
}

func (s KeepalivedScan) inFile(path string) bool {
	if !filepath.IsAbs(path) {
		return false
	}
	found, known := s[path]
	if !known {
		found = hasKeepalivedCommand(readScript(path))
		s[path] = found
	}
	return found
}

func hasKeepalivedCommand(text string) bool {
	outsidePaths := strings.Count(text, "keepalived") - strings.Count(text, "keepalived/")
	return outsidePaths > 0 && keepalivedCommand.MatchString(text) // an import may have 10,000 commands
}

// readScript returns the content of a small regular file; "" for any other. Files in /proc, which can block, have the size 0.
func readScript(path string) string {
	const maxSize = 64 << 10
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return ""
	}
	if info.Size() == 0 || info.Size() > maxSize {
		return ""
	}
	script, _ := os.ReadFile(path) // the user of the script may have more rights
	return string(script)
}
