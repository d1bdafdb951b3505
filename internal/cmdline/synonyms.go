package cmdline

import (
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
)

// synonyms maps commands that users know from kubectl, HAProxy, etcdctl and ipvsadm to Drover's. Entries of two words take precedence.
var synonyms = map[string]string{
	"drain": "server drain", "cordon": "server drain", "disable server": "server drain",
	"undrain": "server undrain", "uncordon": "server undrain", "enable server": "server undrain",
	"services": "service list", "get services": "service list", "get service": "service list", "get svc": "service list", "show stat": "service list",
	"servers": "service list", "get servers": "service list", "get server": "service list", "get pods": "service list", "get endpoints": "service list",
	"server list": "service list", "server ls": "service list", "show servers": "service list", "show backend": "service list",
	"describe": "explain", "describe service": "explain", "describe svc": "explain", "describe server": "explain", "describe pod": "explain", "server show": "explain",
	"logs": "events", "log": "events", "get events": "events",
	"health": "status", "info": "status", "show info": "status", "show status": "status", "get status": "status", "cluster-info": "status", "get vips": "status", "vips": "status",
	"nodes": "members", "peers": "members", "get nodes": "members", "get members": "members", "member list": "members", "show peers": "members",
	"connections": "list --connections", "sessions": "list --connections", "show sess": "list --connections",
	"undo": "rollback", "revert": "rollback", "rollout undo": "rollback", "rollout history": "history",
	"backup": "save", "export": "save", "diagnose": "doctor", "clear counters": "zero",
}

// hints has the possible commands for words without a single equivalent.
var hints = map[string]string{
	"get":      "drover status or drover service list",
	"show":     "drover status, drover service show NAME or drover explain NAME",
	"stats":    "drover top for rates, or drover service list -o wide for counters",
	"stat":     "drover top for rates, or drover service list -o wide for counters",
	"watch":    "drover status --watch, drover events -f or drover top",
	"vip":      "drover status for the virtual IPs, or drover service add --vip to add one",
	"pools":    "drover service list, or drover explain POOL for a pool of the distributors",
	"set":      "drover server edit -w WEIGHT SERVER, or drover server drain SERVER",
	"weight":   "drover server edit -w WEIGHT SERVER",
	"scale":    "drover server edit -w WEIGHT SERVER",
	"enable":   "drover server undrain SERVER or drover maintenance off",
	"disable":  "drover server drain SERVER or drover maintenance on",
	"failover": "drover promote NODE or drover stepdown", "switchover": "drover promote NODE or drover stepdown",
	"add": "drover service add or drover server add", "create": "drover service add or drover server add",
	"edit":   "drover service edit or drover server edit",
	"delete": "drover service delete or drover server delete", "remove": "drover service delete or drover server delete", "rm": "drover service delete or drover server delete",
	"config": "drover save for the current specification, or drover history for earlier ones",
	"reset":  "drover zero for counters, or drover rollback for the latest change",
	"reload": "drover restart; changed files are reloaded automatically",
	"start":  "systemctl start drover-director or drover-realserver",
	"stop":   "drover stepdown to hand over the virtual IPs, then systemctl stop drover-director",
}

// ReplaceSynonyms replaces synonyms of commands, and "help COMMAND..." by the help of that command.
func ReplaceSynonyms(list []*cli.Command, args []string) []string {
	at := 1
	for at < len(args) && strings.HasPrefix(args[at], "--") && connectionOption(args[at]) != nil {
		if at++; !strings.Contains(args[at-1], "=") {
			at++
		}
	}
	if at >= len(args) {
		return args
	}
	before, words := args[:at:at], args[at:]
	if (words[0] == "help" || words[0] == "h") && len(words) > 1 {
		out := ReplaceSynonyms(list, append(before, words[1:]...))
		if Find(list, out[at]) == nil {
			return out // reported as unknown
		}
		return append(out, "--help")
	}
	return append(before, translate(list, words)...)
}

// translate replaces the synonym at the beginning of words.
func translate(list []*cli.Command, words []string) []string {
	if len(words) > 1 {
		if to, ok := synonyms[words[0]+" "+words[1]]; ok {
			return append(strings.Fields(to), words[2:]...)
		}
		// "delete service web" means "service delete web", and "services list" means "service list".
		for _, pair := range [][2]string{{words[1], words[0]}, {words[0], words[1]}} {
			if c := Find(list, strings.TrimSuffix(pair[0], "s")); c != nil && Find(list, words[0]) == nil && Find(c.Subcommands, pair[1]) != nil {
				return slices.Concat([]string{c.Name, pair[1]}, words[2:])
			}
		}
	}
	if to, ok := synonyms[words[0]]; ok && Find(list, words[0]) == nil {
		return append(strings.Fields(to), words[1:]...)
	}
	return words
}

// hint returns the commands that may be meant by a word; "" if unknown.
func hint(word string) string {
	if p := hints[strings.ToLower(word)]; p != "" {
		return ", try " + p
	}
	return ""
}
