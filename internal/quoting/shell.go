package quoting

import "strings"

const alphanumeric = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

// Shell returns s as one word of a POSIX shell.
func Shell(s string) string {
	if s != "" && strings.Trim(s, alphanumeric+"_@%+=:,./-") == "" {
		return s
	}
	return ShellQuoted(s)
}

// ShellQuoted is like [Shell], but always uses quotes.
func ShellQuoted(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }

// ShellPath is like [Shell] for the name of a file, which a command must take neither for an option nor, like scp, for HOST:FILE.
func ShellPath(path string) string {
	first, _, _ := strings.Cut(path, "/")
	if strings.HasPrefix(first, "-") || strings.Contains(first, ":") {
		path = "./" + path
	}
	return Shell(path)
}
