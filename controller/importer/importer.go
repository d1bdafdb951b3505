// Package importer has the released names of the types that the importers share.
//
// Deprecated: run drover import instead. The importers are internal, and this package gets no new names.
package importer

import (
	"io"

	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/internal/importer"
	"github.com/drover-lb/drover/ipvs"
)

// MaxFile is the size limit of a source file, in bytes.
const MaxFile = importer.MaxFile

// Outcomes of a directive, in ascending order of severity.
const (
	Translated    = importer.Translated
	Approximated  = importer.Approximated
	NotTranslated = importer.NotTranslated
)

type (
	// Note is the outcome of one directive.
	Note = importer.Note
	// Omission is a service that a specification cannot represent.
	Omission = importer.Omission
	// Outcome states how exactly a directive is translated.
	Outcome = importer.Outcome
	// Place is a line of a source file.
	Place = importer.Place
	// Report has the notes of a source, in its order.
	Report = importer.Report
	// Result is the result of an import.
	Result = importer.Result
	// Service is a service with its position in the source.
	Service = importer.Service
	// Source is a text file as lines.
	Source = importer.Source
	// VIP is a virtual IP with its position in the source.
	VIP = importer.VIP
)

// Detect returns the name of the importer for a file with these lines, or "".
func Detect(lines []string) string { return importer.Detect(lines) }

// Heavier returns the more severe outcome with its reason, and both reasons if the outcomes are equal.
func Heavier(o Outcome, why string, other Outcome, also string) (Outcome, string) {
	return importer.Heavier(o, why, other, also)
}

// LookupPort returns a port by its number or name.
func LookupPort(s string, p ipvs.Protocol) (uint16, bool) { return importer.LookupPort(s, p) }

// ReadSource reads a text file with any line ends, in UTF-8, UTF-16 or an 8-bit character set.
func ReadSource(r io.Reader, name string) (*Source, error) { return importer.ReadSource(r, name) }

// ServerPort returns the destination port of packets at a real server that is configured with port.
func ServerPort(port uint16, s *spec.Service, forward ipvs.Forward) uint16 {
	return importer.ServerPort(port, s, forward)
}
