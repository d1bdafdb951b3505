// Package importer has what all importers share: reading a source, the report, and the result that is a specification with comments.
//
// The importers themselves are in internal/importer. These types stay here because they are released, and the package gets no new names.
// The packages below it are deprecated.
package importer
