package initfiles

import (
	"net/netip"
	"regexp"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
)

// An import must remain a valid specification, so its other data is YAML after dataPrefix: the mappings director, cluster and import. Only
// their keys identify them, and the prose around them has no meaning.
const dataPrefix = "#   "

var dataKey = regexp.MustCompile(`^(director|cluster|import):\s*($|[{#])`)

// importData has the values that drover init evaluates.
type importData struct {
	Import  *importSummary `yaml:"import"` // nil from release 0.6
	Cluster struct {
		Priority int `yaml:"priority"`
		Voters   []struct {
			Address string `yaml:"address"`
		} `yaml:"voters"`
	} `yaml:"cluster"`
}

// importSummary is the mapping import.
type importSummary struct {
	NotTranslated []string `yaml:"not_translated"`
	VirtualMAC    bool     `yaml:"virtual_mac"`
}

// splitImport separates the specification from the data, which keeps its line numbers. The heading of a mapping is dropped with it.
func splitImport(text string) (site, data string) {
	var kept []string
	var b strings.Builder
	inData, adjacent := false, false // adjacent: all lines since the last one with data have had the prefix
	for line := range strings.Lines(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)) {
		rest, prefixed := strings.CutPrefix(line, dataPrefix)
		isKey := prefixed && dataKey.MatchString(rest)
		isProse := !prefixed || !isKey && !strings.HasPrefix(rest, " ")
		switch {
		case isKey:
			inData = true
		case strings.TrimSpace(rest) == "" || rest[0] == '#':
		case !prefixed, isProse && !adjacent: // a remark within a mapping does not end it
			inData = false
		}
		adjacent = prefixed && (adjacent || !isProse)
		if isProse || !inData {
			kept = append(kept, line)
			b.WriteString("\n")
			continue
		}
		if n := len(kept) - 3; n >= 0 && kept[n] == "#\n" && kept[n+1][0] == '#' && kept[n+2] == "#\n" {
			kept = kept[:n]
		}
		b.WriteString(rest)
	}
	return strings.Join(kept, ""), b.String()
}

// readSettings reads the data of an import, and keeps the settings that do not depend on the hosts.
func (m *Import) readSettings(data []byte) error {
	var values importData
	if err := yaml.Unmarshal(data, &values); err != nil {
		return err
	}
	m.priority = values.Cluster.Priority
	for _, v := range values.Cluster.Voters {
		if a, err := netip.ParseAddr(v.Address); err == nil { // otherwise it is a placeholder
			m.peers = append(m.peers, a)
		}
	}
	if values.Import != nil {
		m.summary = *values.Import
	} else {
		m.summary, m.legacy = legacySummary(m.site), true
	}
	var nodes struct{ Director, Cluster ast.Node }
	if err := yaml.Unmarshal(data, &nodes); err != nil {
		return err
	}
	keys := make(map[string]bool)
	eachEntry(nodes.Director, func(key, text string) { m.director, keys[key] = m.director+text, true })
	if keys["scripts"] && !keys["script_commands"] { // releases up to 0.7 wrote no list
		m.director += m.Spec.Commands().Format()
	}
	eachEntry(nodes.Cluster, func(key, text string) {
		switch key {
		case "name", "address", "key_file", "mode", "priority", "voters":
		case "groups", "lease":
			m.voting += text
		case "label":
			m.label = text
		default:
			m.cluster += text
		}
	})
	return nil
}

// eachEntry calls f with each key of a mapping, and its entry as indented lines.
func eachEntry(n ast.Node, f func(key, text string)) {
	if mapping, ok := n.(*ast.MappingNode); ok {
		for _, entry := range mapping.Values {
			f(entry.Key.GetToken().Value, "  "+strings.TrimSpace(entry.String())+"\n")
		}
	}
}

// legacySummary derives the summary from the comments of release 0.6, which called some dropped directives approximated.
func legacySummary(site string) (out importSummary) {
	dropped := regexp.MustCompile(`(?m)^ *# +(.*(?:, not translated: |: left out: |, approximated: (?:smtp|notification_email|emailalert|` +
		`lvs_timeouts|lvs_flush|track_interface|connect_ip|alpha|omega|vrrp_startup_delay|rs_init_notifies|vrrp_notify_priority_changes|` +
		`nftables_ipvs|disable_local_igmp|sorry_server_inhibit|regex_|.*(?:--set | is checked like | for all groups|need a connect_port|` +
		`have inhibit_on_failure|(?:peer|noprefixroute|no.track) is not set))).*)`)
	outcome := strings.NewReplacer(", not translated: ", ": ", ", approximated: ", ": ")
	for _, found := range dropped.FindAllStringSubmatch(site, -1) {
		out.NotTranslated = append(out.NotTranslated, outcome.Replace(found[1]))
	}
	out.VirtualMAC = regexp.MustCompile(`\buse_(vmac|ipvlan)\b`).MatchString(site)
	return out
}
