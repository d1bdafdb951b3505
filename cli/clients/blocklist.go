// Package clients reads block lists, and prints tables of bans and of the busiest clients.
package clients

import (
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/conf/iprange"
	"github.com/drover-lb/drover/internal/textfile"
)

// MaxListSize limits the file of a block list, in bytes.
const MaxListSize = 64 << 20

var (
	lineEnds    = strings.NewReplacer("\r\n", "\n", "\r", "\n")
	comment     = regexp.MustCompile(`[#;].*|(^|\s)//.*`)
	addressLike = regexp.MustCompile(`\d[.:]|::`)
	// semicolon matches the first separator of a spreadsheet's row with two addresses. Any other semicolon begins a comment.
	semicolon = regexp.MustCompile(`^"?[\da-fA-F.:/]+"?;"?(\d+\.\d+\.|[\da-fA-F]*:[\da-fA-F]*:)`)
	// spacedRange and spacedLength match a first entry that has spaces around its hyphen or slash, or a dash instead of the hyphen.
	spacedRange  = regexp.MustCompile(`^([\da-fA-F.:]+)[\s\pZ]*(?:\p{Pd}|to)[\s\pZ]*(\d+\.|[\da-fA-F]*:)`)
	spacedLength = regexp.MustCompile(`^([\da-fA-F.:]+)[\s\pZ]*/[\s\pZ]*([\d.]+(?:$|[\s,"]))`)
	// padded matches an IPv4 address. Some lists fill each part to three digits, which are decimal.
	padded = regexp.MustCompile(`^0*(\d+)\.0*(\d+)\.0*(\d+)\.0*(\d+)`)
)

// ParseList returns the prefixes of a block list. A line has an address, a prefix, a range FIRST-LAST, or the columns FIRST and LAST, or
// ADDRESS and NETMASK; or it is a JSON object with the field cidr. Further columns, comments and a heading are ignored.
func ParseList(name string, content []byte) (prefixes []string, err error) {
	content, err = textfile.DecodeLenient(content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	number, first := 0, true
	for line := range strings.Lines(lineEnds.Replace(string(content))) {
		number++
		entries, err := entriesOf(strings.TrimSpace(line))
		if err == nil && len(entries) == 0 {
			continue
		}
		heading := first && !addressLike.MatchString(line)
		first = false
		for _, entry := range entries {
			var parsed []netip.Prefix
			parsed, err = parseEntry(entry)
			for _, p := range parsed {
				prefixes = append(prefixes, iprange.Text(p))
			}
			if err != nil {
				break
			}
		}
		if err != nil && !heading {
			return nil, fmt.Errorf("%s:%d: %w", name, number, err)
		}
		if len(prefixes) > api.MaxBannedPrefixes {
			return nil, fmt.Errorf("%s:%d: the list exceeds the limit of %d prefixes: use a shorter one", name, number, api.MaxBannedPrefixes)
		}
	}
	if len(prefixes) == 0 {
		return nil, fmt.Errorf("%s has no prefixes, as after a failed download; to remove a list, use drover unban --list NAME", name)
	}
	return prefixes, nil
}

// entriesOf returns the columns of a line that name clients.
func entriesOf(line string) ([]string, error) {
	if strings.HasPrefix(line, "{") {
		var object struct{ CIDR, Type string }
		if err := json.Unmarshal([]byte(line), &object); err != nil {
			return nil, fmt.Errorf("expected one JSON object on each line: %w", err)
		}
		if object.Type == "metadata" {
			return nil, nil
		}
		return []string{object.CIDR}, nil
	}
	columns := columnsOf(line)
	switch {
	case len(columns) < 2:
		return columns, nil
	case len(columns) >= 3 && columns[1] == "-":
		return []string{columns[0] + "-" + columns[2]}, nil
	case len(columns) >= 3 && isNetwork(columns[0], columns[1], columns[2]):
		return []string{columns[0] + "/" + columns[2]}, nil
	case maskLength(columns[1]) > 0:
		return []string{fmt.Sprint(columns[0], "/", maskLength(columns[1]))}, nil
	case isRange(columns) && len(columns) == 2:
		return nil, fmt.Errorf("two addresses may be a range or two clients: write %s-%s, or each on its own line", columns[0], columns[1])
	case isRange(columns):
		return []string{columns[0] + "-" + columns[1]}, nil
	case !slices.ContainsFunc(columns, func(c string) bool { _, err := parseEntry(c); return err != nil }):
		return columns, nil // several clients on one line
	}
	return columns[:1], nil
}

// columnsOf splits a line, without its comment. A range or a prefix at its start is one column, however it is spaced.
func columnsOf(line string) []string {
	if strings.Contains(line, ";") && semicolon.MatchString(line) {
		line = strings.ReplaceAll(line, ";", ",")
	}
	if strings.ContainsAny(line, "#;") || strings.Contains(line, "//") {
		line = comment.ReplaceAllString(line, "")
	}
	split := func(text string) []string {
		return strings.FieldsFunc(text, func(c rune) bool { return unicode.IsSpace(c) || c == ',' || c == '"' })
	}
	columns := split(line)
	if len(columns) == 1 && !strings.ContainsFunc(line, func(c rune) bool { return c > unicode.MaxASCII }) {
		return columns // most lines of a long list
	}
	line = spacedRange.ReplaceAllString(strings.TrimLeft(line, `" `), "$1-$2")
	return split(spacedLength.ReplaceAllString(line, "$1/$2"))
}

// maskLength returns the length of a netmask such as 255.255.255.0; 0 for any other text.
func maskLength(text string) int {
	length, _ := net.IPMask(net.ParseIP(text).To4()).Size()
	if !strings.HasPrefix(text, "255.") {
		return 0
	}
	return length
}

// isRange reports whether a line begins with two ascending addresses, and has no third one.
func isRange(columns []string) bool {
	if _, err := parseEntry(columns[0] + "-" + columns[1]); err != nil {
		return false
	}
	return !slices.ContainsFunc(columns[2:], func(c string) bool { _, err := parseEntry(c); return err == nil })
}

// isNetwork reports whether three columns are the first address of a network, its last, and its length.
func isNetwork(first, last, length string) bool {
	p, err := netip.ParsePrefix(unpadded(first) + "/" + length)
	return err == nil && iprange.Last(p).String() == unpadded(last)
}

func unpadded(text string) string {
	if !strings.HasPrefix(text, "0") && !strings.Contains(text, ".0") {
		return text
	}
	return padded.ReplaceAllString(text, "$1.$2.$3.$4")
}

// parseEntry is like [iprange.Parse], but accepts what firewalls do: host bits in a prefix, and a netmask as its length.
func parseEntry(text string) ([]netip.Prefix, error) {
	from, to, isRange := strings.Cut(text, "-")
	text = unpadded(from)
	if isRange {
		text += "-" + unpadded(to)
	}
	if address, mask, _ := strings.Cut(text, "/"); strings.HasPrefix(mask, "255.") && maskLength(mask) > 0 {
		text = fmt.Sprint(address, "/", maskLength(mask))
	}
	if p, err := netip.ParsePrefix(text); err == nil {
		text = p.Masked().String()
	}
	return iprange.Parse(text)
}
