package commands

import "github.com/drover-lb/drover/internal/cmdline"

// helpOverview is the text of drover --help. With the prompt, it fits on a terminal of 80 by 24 characters.
var helpOverview = cmdline.Overview{
	Everyday: [][2]string{
		{"init", "write the files of a new cluster, or add hosts to them"},
		{"import", "translate the configuration of another load balancer"},
		{"status", "show whether clients are served, and all problems"},
		{"explain", "explain why a service or real server is in or out"},
		{"doctor", "diagnose this host and print the commands that fix it"},
		{"top", "show live traffic"},
		{"diff", "compare a file with the current specification"},
		{"apply", "replace the specification on all directors with a file"},
		{"history", "list the changes of the specification"},
		{"rollback", "undo the latest change"},
		{"server", "add, edit, delete, drain and undrain real servers"},
		{"maintenance", "keep a director from becoming active, or allow it again"},
	},
	Footer: []string{
		"Remote connections: --director https://HOST:PORT selects the director. Log in with --token-file FILE or $DROVER_TOKEN, or with " +
			"--cert-file FILE and --key-file FILE. --ca-file FILE replaces the system's trusted certificates.",
		"More: drover COMMAND --help, drover --help-all, drover --version",
	},
}
