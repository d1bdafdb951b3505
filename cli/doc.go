// Package cli is the directory of the program drover, and has no code of its own. Daemons decide, so a command only parses its arguments,
// calls a route of package api, and prints the result.
//
//	commands                           one file for each command; main.go lists them
//	connect, output, completion        the connection to a daemon, tables and JSON, and completion for shells
//	status, services, top, routetrace  the larger views
//	initfiles, importer, compare       the files of a new site, and the move from other load balancers
//	dropin                             the replacement for ipvsadm
//	keyref                             the reference of all configuration keys
package cli
