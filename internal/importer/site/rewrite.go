package site

import "strings"

// SlashOutside changes an expression so that the slash with which a path begins stands before a group, not in it. It returns "" if that is not possible.
func SlashOutside(e string, group int) string {
	n := 0
	for i := 0; i < len(e); i++ {
		switch {
		case e[i] == '\\':
			i++
		case e[i] == '(' && !strings.HasPrefix(e[i:], "(?"):
			if n++; n < group {
				continue
			}
			rest := e[i+1:]
			end := strings.IndexByte(rest, ')')
			if end < 0 || strings.ContainsAny(rest[:end], "(|") || end+1 < len(rest) && strings.IndexByte("?*{", rest[end+1]) >= 0 {
				return ""
			}
			if strings.HasPrefix(rest, ".*") && !strings.HasSuffix(e[:i], "/") { // a path must start with a slash
				return e[:i] + "/(" + rest
			}
			if !strings.HasPrefix(rest, "/") || len(rest) > 1 && strings.IndexByte("?*{+", rest[1]) >= 0 {
				return ""
			}
			return e[:i] + "/(" + rest[1:]
		}
	}
	return ""
}
