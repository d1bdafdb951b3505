package importer

import (
	"regexp"
	"strings"

	"github.com/drover-lb/drover/internal/conf/secrets"
)

// passwords matches the usual ways to give a password to a program. The first group precedes it, and a second one follows it. NUL
// separates arguments. An option only counts within the command of its program, which ends at an operator of the shell.
var passwords = []*regexp.Regexp{
	regexp.MustCompile(`(?i)(\b\w*(?:password|passwd|pwd|secret|token)=|--(?:pass|password|passwd|secret|token)[ \x00])[^\s\x00]+`),
	regexp.MustCompile(`(\b(?:mysql|mariadb)[^\s\x00;|&]*` + arguments + `[ \x00]-p)[^\s\x00]+`),
	regexp.MustCompile(`(\bredis-cli["']?` + arguments + `[ \x00]-a[ \x00])[^\s\x00]+`),
	regexp.MustCompile(`(\bcurl["']?` + arguments + `[ \x00](?:-[a-zA-Z]*u|--user)[ \x00][^\s\x00:]+:)[^\s\x00]+`),
	regexp.MustCompile(`(://[^\s\x00/:@]*:)[^\s\x00/]+(@)`),
}

// userOption matches USER:PASSWORD for other programs than curl. Some take a URL, HOST:PORT or UID:GID there.
var (
	userOption = regexp.MustCompile(`([ \x00](?:-u|--user)[ \x00][^\s\x00:]+:)[^\s\x00]+`)
	noPassword = regexp.MustCompile(`^[^:]*:(?://|\d{1,5}(?:/|["']?$))`)
)

// arguments matches some arguments of a command.
const arguments = `(?:[ \x00]+(?:"[^"]*"|'[^']*'|[^\s\x00;|&])+)*?[ \x00]*?`

// HidePasswords returns a command line for a comment, with PASSWORD instead of the passwords that it recognizes.
func HidePasswords(command string) string {
	if !strings.ContainsAny(command, "=-:") { // each pattern needs one of these, and most lines of a large file have none
		return command
	}
	for _, e := range passwords {
		command = e.ReplaceAllString(command, "${1}PASSWORD${2}")
	}
	return userOption.ReplaceAllStringFunc(command, func(option string) string {
		if noPassword.MatchString(option) {
			return option
		}
		return userOption.ReplaceAllString(option, "${1}PASSWORD")
	})
}

// secretInDirective matches the directives of keepalived and ldirectord that can have secrets in other places than a query. The group
// precedes them.
var secretInDirective = []*regexp.Regexp{
	regexp.MustCompile(`^((?:misc_path|script|notify\w*|quorum_\w+|\w+command =) "?/\S+ ).+`), // the arguments of a program
	regexp.MustCompile(`^(payload ).+`),
	regexp.MustCompile(`^(request = )"?(?:[^"./?]*"?$|[^"?]*[ \\]).*`), // unless it is a path
	regexp.MustCompile(`^(real6? = [^"]*)"(?:[^"./?]+"|[^"?]*[ \\]).*`),
}

// HideSecrets returns a directive of keepalived or ldirectord for a report: without queries, data that checks send, and arguments of
// programs.
func HideSecrets(directive string) string {
	for _, e := range secretInDirective {
		directive = e.ReplaceAllString(directive, "${1}"+secrets.Hidden)
	}
	return secrets.Query.Hide(directive)
}
