package importer

import (
	"regexp"
	"strings"
)

// Formats lists the supported file formats with their importers. The first match applies.
var formats = []struct {
	name string
	line *regexp.Regexp
}{
	{"keepalived", regexp.MustCompile(`^\s*(virtual_server(_group)?|real_server|vrrp_(instance|sync_group|script)|global_defs)\b`)},
	{"ldirectord", regexp.MustCompile(`^\s*(virtual6?|real6?)\s*=\s*\S`)},
	{"haproxy", regexp.MustCompile(`^\s*(frontend|backend|listen)\s+[^\s{;=]+(\s+[^\s{;=]+)*\s*$|^defaults\s*$`)},
	{"nginx", regexp.MustCompile(`^\s*(http|server|location\s.*|upstream\s+\S+)\s*\{`)},
	{"ipvsadm", regexp.MustCompile(`(^|[\s/"'(])ipvsadm\s+-|^\s*-[AaEe]\s+(-\S+\s+)*-[tuf]\s|^IP Virtual Server version|^Prot LocalAddress:Port`)},
}

// Detect returns the importer for a file with these lines, "" if there is none. Comments are ignored.
func Detect(lines []string) string {
	for _, f := range formats {
		for _, l := range lines {
			if !strings.HasPrefix(strings.TrimSpace(l), "#") && f.line.MatchString(l) {
				return f.name
			}
		}
	}
	return ""
}
