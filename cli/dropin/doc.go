// Package dropin implements ipvsadm 1.31, ipvsadm-save and ipvsadm-restore with the same command
// lines, output and exit statuses, based on package ipvs. docs/reference/commands.md
// lists the differences, and a test compares both programs on two tables of one kernel.
//
// [Parse] converts a command line into a [Command] without side effects; a [Resolver] provides the names of hosts and
// ports. [Rules] splits the input of -R into command lines. [Run] does the rest.
//
// The command line has the grammar of the library popt, which the original uses. No Go library implements
// it, so the package has its own parser: an option may have an optional argument (-p 600, -p600, -p=600, and just -p), short options are
// combined with and without an argument (-Ln, -At VIP:80), long options cannot be abbreviated, options and
// arguments may be mixed, and the first option is the command.
package dropin
