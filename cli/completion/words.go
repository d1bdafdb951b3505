// Package completion finds the possible completions of a drover command line.
package completion

import (
	"context"
	"embed"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/cmdline"
)

// Timeout limits how long a shell waits for names from the director.
const Timeout = 300 * time.Millisecond

// candidate is a possible completion.
type candidate struct{ Word, help string }

// files makes the shell complete file names.
var files = []candidate{{":files", ""}}

// Source provides the names that a director knows.
type Source interface {
	Services() []api.Service
	Members() []api.Member
	Versions() []api.Entry
}

// Lines returns the completions of the last word, one per line in the format of the shell's script. words are the words after the program's name, or for
// bash the whole command line. Names come from the director at an address.
func Lines(ctx context.Context, app *cli.App, shell string, words []string, address string) (out []string) {
	if shell == "bash" {
		words = splitLine(strings.Join(words, " "))
		words = words[min(1, len(words)):]
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	last := ""
	if len(words) > 0 {
		last = words[len(words)-1]
	}
	for _, c := range Complete(app, words, &directorNames{ctx: ctx, address: address}) {
		out = append(out, forShell(shell, c, last))
	}
	return out
}

// Complete returns the completions of the last word. words are those after the program's name.
func Complete(app *cli.App, words []string, from Source) []candidate {
	if len(words) == 0 {
		words = []string{""}
	}
	words, last := words[:len(words)-1], words[len(words)-1]
	words = cmdline.ReplaceSynonyms(app.Commands, append([]string{app.Name}, words...))[1:]
	commands, flags := app.Commands, app.Flags
	var path, rest []string
	var director string
	only := false // after "--"
	for i := 0; i < len(words); i++ {
		w := words[i]
		switch {
		case w == "--":
			only = true
		case !only && len(w) > 1 && w[0] == '-':
			o := cmdline.SplitShortOptions(flags, w)
			f := cmdline.Option(flags, o[len(o)-1])
			if _, optional := f.(*cmdline.OptionalFlag); f == nil || optional || !cmdline.TakesValue(f) || strings.Contains(w, "=") {
				continue
			}
			if i++; i == len(words) {
				return matching(values(f, path, from), last)
			}
			if f.Names()[0] == cmdline.DirectorFlag.Name {
				director = words[i]
			}
		default:
			if c := cmdline.Find(commands, w); c != nil && len(rest) == 0 {
				path = append(path, c.Name)
				commands, flags = c.Subcommands, c.Flags
				continue
			}
			rest = append(rest, w)
		}
	}
	if d, ok := from.(*directorNames); ok && director != "" {
		d.address = director
	}
	if !only && strings.HasPrefix(last, "-") {
		if name, value, ok := strings.Cut(last, "="); ok {
			var out []candidate
			if f := cmdline.Option(flags, name); f != nil && cmdline.TakesValue(f) {
				for _, c := range matching(values(f, path, from), value) {
					out = append(out, candidate{name + "=" + c.Word, c.help})
				}
			}
			return out
		}
		return matching(optionNames(flags), last)
	}
	if len(commands) > 0 && len(rest) == 0 {
		var out []candidate
		for _, c := range commands {
			if !c.Hidden {
				out = append(out, candidate{c.Name, c.Usage})
			}
		}
		return matching(out, last)
	}
	return matching(arguments(path, rest, from), last)
}

func matching(list []candidate, prefix string) []candidate {
	if len(list) == 1 && list[0] == files[0] {
		return list
	}
	return slices.DeleteFunc(slices.Clone(list), func(c candidate) bool { return !strings.HasPrefix(c.Word, prefix) })
}

func optionNames(flags []cli.Flag) []candidate {
	out := []candidate{{"--help", "show help"}, {cmdline.HelpAll, "show help without omissions"}}
	for _, f := range flags {
		help := ""
		if d, ok := f.(cli.DocGenerationFlag); ok {
			help = strings.ReplaceAll(d.GetUsage(), "`", "")
		}
		for _, n := range f.Names() {
			if len(n) > 1 {
				out = append(out, candidate{"--" + n, help})
				break
			}
		}
	}
	return out
}

// values returns the completions of an option's value.
func values(f cli.Flag, path []string, from Source) []candidate {
	switch name := f.Names()[0]; name {
	case "scheduler":
		return plain(spec.Schedulers...)
	case "sched-flags":
		return plain("sh-fallback", "sh-port", "mh-fallback", "mh-port", "flag-1", "flag-2", "flag-3", "none")
	case "tun-type":
		return plain("ipip", "gue", "gre")
	case "sort":
		return plain("name", "connections", "packets", "bytes", "requests", "active")
	case "output":
		if output, ok := f.(*cmdline.FormatFlag); ok {
			return plain(output.Formats...)
		}
	case "request":
		return plain("GET", "HEAD", "POST", "PUT", "DELETE", "OPTIONS", "PATCH")
	case "alpn":
		return plain("h2", "http/1.1")
	case "tcp-service", "udp-service", "sctp-service":
		var out []candidate
		for _, s := range from.Services() {
			if protocol, addr, _ := strings.Cut(s.Service, " "); strings.EqualFold(protocol+"-service", name) {
				out = append(out, candidate{addr, s.Name})
			}
		}
		return out
	case "fwmark-service":
		var out []candidate
		for _, s := range from.Services() {
			if mark, ok := strings.CutPrefix(s.Service, "FWM "); ok {
				mark, _, _ = strings.Cut(mark, " ")
				out = append(out, candidate{mark, s.Name})
			}
		}
		return out
	case "real-server":
		return serverNames(from.Services(), true)
	case "if-version":
		return versionNames(from)
	case "service":
		return append(serviceNames(from.Services()), serverNames(from.Services(), false)...)
	case "since":
		return plain("10m", "1h", "24h")
	case "then":
		return plain("keep", "remove")
	case "ownership":
		return plain("all", "listed")
	case "role":
		return plain("director", "realserver", "distributor")
	case "kernel":
		return plain("auto", "native", "uml")
	case "file", "director", "state-dir", "config", "requests", "save", "load", "out", "share", "dir":
		return files
	}
	return nil
}

func plain(words ...string) []candidate {
	out := make([]candidate, len(words))
	for i, w := range words {
		out[i].Word = w
	}
	return out
}

func versionNames(from Source) []candidate {
	var out []candidate
	for _, e := range from.Versions() {
		out = append(out, candidate{e.Version, strings.TrimSpace(e.When.Format(time.DateTime) + " " + e.What)})
	}
	return out
}

func serviceNames(list []api.Service) []candidate {
	var out []candidate
	for _, s := range list {
		out = append(out, candidate{s.Name, s.Service + ", " + s.State})
	}
	return out
}

// serverNames returns each real server once, by address or by name.
func serverNames(list []api.Service, addresses bool) []candidate {
	var out []candidate
	for _, s := range list {
		for _, d := range s.Servers {
			c := candidate{d.Name, d.Server + ", " + d.State}
			if addresses {
				c = candidate{d.Server, d.Name + ", " + d.State}
			}
			if !slices.ContainsFunc(out, func(o candidate) bool { return o.Word == c.Word }) {
				out = append(out, c)
			}
		}
	}
	return out
}

// arguments returns the completions of a command's next argument.
func arguments(path, rest []string, from Source) []candidate {
	n := len(rest)
	switch strings.Join(path, " ") {
	case "service edit", "service delete", "service show", "zero":
		if n == 0 {
			return serviceNames(from.Services())
		}
	case "service list", "top":
		return append(serviceNames(from.Services()), serverNames(from.Services(), false)...)
	case "events":
		if n == 0 {
			return append(serviceNames(from.Services()), serverNames(from.Services(), false)...)
		}
	case "server add":
		if n == 0 {
			return serviceNames(from.Services())
		}
	case "server edit", "server delete", "server drain", "server undrain", "explain":
		list := from.Services()
		if n == 0 {
			return append(serviceNames(list), serverNames(list, false)...)
		}
		if i := slices.IndexFunc(list, func(s api.Service) bool { return s.IsCalled(rest[0]) }); n == 1 && i >= 0 {
			return serverNames(list[i:i+1], false)
		}
	case "promote":
		var out []candidate
		for _, m := range from.Members() {
			if n == 0 && m.Role == "director" {
				out = append(out, candidate{m.Name, m.State})
			}
		}
		return out
	case "history", "rollback":
		if n == 0 {
			return versionNames(from)
		}
	case "maintenance":
		if n == 0 {
			return plain("on", "off")
		}
	case "completion":
		if n == 0 {
			return plain(Shells...)
		}
	case "restart":
		return plain("director", "speaker", "realserver")
	case "apply", "restore", "diff", "lab run", "lab check", "lab faults", "keys generate", "keys add", "keys use", "import keepalived", "import ldirectord", "import ipvsadm", "import haproxy", "import nginx":
		return files
	}
	return nil
}

// directorNames queries a director for names, once for each kind, and omits what does not arrive in time.
type directorNames struct {
	ctx     context.Context
	address string
}

// fetch returns the response of a route; ok is false after an error, which completion cannot show.
func fetch[Out any](a *directorNames, route api.Route[Out], parameters ...api.Parameter) (out Out, ok bool) {
	d, err := api.NewClient(a.address)
	if err == nil {
		out, err = route.Call(a.ctx, d, parameters...)
	}
	return out, err == nil
}

func (a *directorNames) Services() []api.Service {
	if list, ok := fetch(a, api.GetServices); ok {
		return list.All()
	}
	return nil
}

func (a *directorNames) Members() []api.Member {
	if cluster, ok := fetch(a, api.GetCluster, api.WithoutTables); ok {
		return cluster.Members
	}
	return nil
}

func (a *directorNames) Versions() []api.Entry {
	list, _ := fetch(a, api.GetHistory)
	return list
}

// forShell formats a candidate for a shell's script. bash splits words at colons and equals signs, and completes the part after the last one.
func forShell(shell string, k candidate, last string) string {
	if k == files[0] {
		return k.Word
	}
	help := strings.Join(strings.Fields(k.help), " ")
	switch shell {
	case "bash":
		cut := strings.LastIndexAny(last, ":=") + 1
		return strings.NewReplacer(" ", `\ `, "(", `\(`, ")", `\)`, "'", `\'`, "[", `\[`, "]", `\]`).Replace(k.Word[min(cut, len(k.Word)):])
	case "zsh":
		word := strings.ReplaceAll(k.Word, ":", `\:`)
		if help == "" {
			return word
		}
		return word + ":" + help
	}
	if help == "" {
		return k.Word
	}
	return k.Word + "\t" + help
}

// splitLine splits a line as a shell does; the last word may be unfinished.
func splitLine(line string) []string {
	out := []string{""}
	var quote byte
	for i := 0; i < len(line); i++ {
		at := &out[len(out)-1]
		switch c := line[i]; {
		case quote == 0 && (c == ' ' || c == '\t'):
			if *at != "" || i > 0 && (line[i-1] == '"' || line[i-1] == '\'') {
				out = append(out, "")
			}
		case c == '\\' && quote != '\'' && i+1 < len(line):
			i++
			*at += line[i : i+1]
		case quote == 0 && (c == '"' || c == '\''):
			quote = c
		case quote != 0 && c == quote:
			quote = 0
		default:
			*at += line[i : i+1]
		}
	}
	return out
}

//go:embed scripts
var Scripts embed.FS

var Shells = []string{"bash", "zsh", "fish"}
