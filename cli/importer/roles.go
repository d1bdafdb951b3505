package importer

import (
	"regexp"
	"slices"
)

// roleQuestion matches the paths of Patroni and similar managers, and the usual questions to Redis and PostgreSQL.
var roleQuestion = regexp.MustCompile(
	`(^|:\d+)/(primary|master|leader|read-write|replica|standby-leader|a?sync(hronous)?)($|[?\s'"])|role\\?:(master|slave)|pg_is_in_recovery`)

// SelectsRole reports whether the path, the expected reply or the command of a check asks a database for its role. Other load balancers
// have no such mark. It only affects the verdict, so a wrong guess moves no traffic.
func SelectsRole(texts ...string) bool { return slices.ContainsFunc(texts, roleQuestion.MatchString) }
