package ipvsadm

import (
	"slices"
	"strings"

	"github.com/drover-lb/drover/cli/importer"
)

// listing reads the output of "ipvsadm -Ln": a line for each service, followed by its real servers.
func (t *table) listing(source *importer.Source) {
	var service []string
	for i, line := range source.Lines {
		words := strings.Fields(line)
		if len(words) < 2 || words[0] == "IP" || words[0] == "Prot" || words[1] == "RemoteAddress:Port" {
			continue
		}
		at := importer.Place{File: source.Name, Line: i + 1}
		if words[0] == "->" {
			t.run(append(append([]string{"-a"}, service...), serverWords(words[1:])...), at, line)
			if n := &t.report[len(t.report)-1]; slices.Contains(words, "Tunnel") && n.Outcome == importer.Translated {
				n.Outcome, n.Why = importer.Approximated,
					"the listing has no type of tunnel, so IPIP is assumed: import the output of ipvsadm -Sn instead"
			}
			continue
		}
		protocol, ok := map[string]string{"TCP": "-t", "UDP": "-u", "SCTP": "--sctp-service", "FWM": "-f"}[words[0]]
		if !ok {
			protocol = words[0] // which is an error
		}
		service = []string{protocol, words[1]}
		rest := words[2:]
		if len(rest) > 0 && rest[0] == "IPv6" {
			service, rest = append(service, "-6"), rest[1:]
		}
		t.run(append(append([]string{"-A"}, service...), serviceWords(rest)...), at, line)
	}
}

// serviceWords turns "wlc (flag) persistent 360 mask 255.255.255.0 pe sip ops" into options.
func serviceWords(words []string) []string {
	if len(words) == 0 {
		return nil
	}
	out := []string{"-s", words[0]}
	for i := 1; i < len(words); i++ {
		option, ok := map[string]string{"persistent": "-p", "mask": "-M", "pe": "--pe", "ops": "-o"}[words[i]]
		if !ok && strings.HasPrefix(words[i], "(") {
			out = append(out, "-b", strings.Trim(words[i], "()"))
			continue
		}
		if !ok {
			option = words[i]
		}
		out = append(out, option)
		if ok && option != "-o" && i+1 < len(words) {
			i++
			out = append(out, words[i])
		}
	}
	return out
}

// serverWords turns "10.0.0.11:80 Route 1 0 0" into options.
func serverWords(words []string) []string {
	out := []string{"-r", words[0]}
	if len(words) > 2 {
		method := map[string]string{"Route": "-g", "Local": "-g", "Masq": "-m", "Tunnel": "-i"}[words[1]]
		out = append(out, method, "-w", words[2])
	}
	return out
}
