// Package importer contains what the importers of other load balancers' configurations share: the result, which is a specification with
// comments, and the report, which has a line for each statement of the source: translated, approximated or not translated. Each importer
// reads one format:
// [keepalived], [ldirectord].
//
// [keepalived]: https://pkg.go.dev/github.com/drover-lb/drover/internal/importer/keepalived
// [ldirectord]: https://pkg.go.dev/github.com/drover-lb/drover/internal/importer/ldirectord
package importer
