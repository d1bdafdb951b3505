// Package ipvsadm converts IPVS tables to specifications: the output of "ipvsadm -Sn" and "ipvsadm -Ln", shell scripts that call ipvsadm,
// and the table of a kernel.
package ipvsadm

import (
	"io"
	"net/netip"
	"strings"

	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/ipvs"
)

// Read reads rules, or a script. The names of hosts are not looked up.
func Read(r io.Reader, name string) (*importer.Result, error) {
	source, err := importer.ReadSource(r, name)
	if err != nil {
		return nil, err
	}
	for i, line := range source.Lines { // the shell parser rejects other bytes even in comments, and no valid rule has them
		source.Lines[i] = strings.ToValidUTF8(line, "\ufffd")
	}
	t := newTable()
	switch kind(source.Lines) {
	case listing:
		t.listing(source)
	case script:
		if err := t.script(source); err != nil {
			return nil, err
		}
	default:
		for i, line := range source.Lines {
			words := strings.Fields(line)
			if len(words) == 0 || strings.HasPrefix(words[0], "#") {
				continue
			}
			t.run(words, importer.Place{File: name, Line: i + 1}, line)
		}
	}
	return t.result(), nil
}

// contents describes what a file contains.
type contents uint8

const (
	rules contents = iota
	script
	listing
)

func kind(lines []string) contents {
	for _, l := range lines {
		l = strings.TrimSpace(l)
		switch {
		case l == "", strings.HasPrefix(l, "#") && !strings.HasPrefix(l, "#!"):
			continue
		case strings.HasPrefix(l, "IP Virtual Server version"), strings.HasPrefix(l, "Prot LocalAddress:Port"):
			return listing
		case strings.HasPrefix(l, "-"):
			return rules
		}
		return script
	}
	return rules
}

// Table converts the table listed by a kernel.
func Table(table []ipvs.ServiceEntry, host string) *importer.Result {
	t := newTable()
	for i := range table {
		s := service(table[i].Service, importer.Place{File: host, Line: i + 1}, table[i].Key.String())
		for _, d := range table[i].Destinations {
			t.addServer(&s.Service, d.Destination)
		}
		t.add(s)
	}
	return t.result()
}

// names resolves port names, but not host names.
type names struct{}

func (names) Addr(string) (netip.Addr, bool) { return netip.Addr{}, false }

func (names) Port(name string, p ipvs.Protocol) (uint16, bool) {
	port, ok := importer.LookupPort(name, p)
	return port, ok && port > 0
}
