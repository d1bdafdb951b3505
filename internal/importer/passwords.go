package importer

import "regexp"

// passwords matches the usual ways to give a password to a program. The first group precedes it. NUL separates arguments.
var passwords = []*regexp.Regexp{
	regexp.MustCompile(`(?i)(\b\w*(?:password|passwd|pwd|secret|token)=|--(?:pass|password|passwd|secret|token)[ \x00])[^\s\x00]+`),
	regexp.MustCompile(`(\b(?:mysql|mariadb)\w*\b.*?[ \x00]-p)[^\s\x00]+`),
	regexp.MustCompile(`(\bredis-cli\b.*?[ \x00]-a[ \x00])[^\s\x00]+`),
	regexp.MustCompile(`([ \x00](?:-u|--user)[ \x00][^\s\x00:]+:)[^\s\x00]+`),
	regexp.MustCompile(`(://[^\s\x00/:@]+:)[^\s\x00/@]+`),
}

// HidePasswords returns a command line for a comment, with PASSWORD instead of the passwords that it recognizes.
func HidePasswords(command string) string {
	for _, e := range passwords {
		command = e.ReplaceAllString(command, "${1}PASSWORD")
	}
	return command
}
