package importer

import "github.com/drover-lb/drover/controller/importer"

// These names are defined in their released package, as apidiff counts a type that becomes an alias as a change.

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

// The functions that the importers share.
var (
	Detect     = importer.Detect
	Heavier    = importer.Heavier
	LookupPort = importer.LookupPort
	ReadSource = importer.ReadSource
	ServerPort = importer.ServerPort
)
