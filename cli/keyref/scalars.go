package keyref

// scalar is a type of single values.
type scalar struct {
	noun    string // for people; "" if the type does not exist
	pattern string // matches at least all valid values that YAML reads as strings; "": any
	measure measure
}

// measure is what the range of a scalar limits.
type measure int

const (
	length measure = iota
	number
	duration
)

const (
	durationPattern = `^\+?(0|(([0-9]+\.?[0-9]*|\.[0-9]+)(ns|us|µs|μs|ms|s|m|h))+)$`
	octetPattern    = `(25[0-5]|2[0-4][0-9]|1?[0-9]?[0-9])`
	ipv4Pattern     = `(` + octetPattern + `\.){3}` + octetPattern
	ipv6Pattern     = `[0-9A-Fa-f]*:[0-9A-Fa-f]*:[0-9A-Fa-f:.]*`
	addressPattern  = ipv4Pattern + `|` + ipv6Pattern
)

// scalarNamed returns the type with a name in keys.txt.
func scalarNamed(name string) scalar {
	for _, s := range scalars {
		if s.name == name {
			return s.scalar
		}
	}
	return scalar{}
}

// scalars is not a map, which would be built at the start of the program.
var scalars = [...]struct {
	name string
	scalar
}{
	{"text", scalar{noun: "text"}},
	{"bool", scalar{noun: "`true` or `false`",
		pattern: `^([Tt][Rr][Uu][Ee]|[Ff][Aa][Ll][Ss][Ee]|[Yy][Ee][Ss]|[Nn][Oo]|[Oo]([Nn]|[Ff][Ff]))$`}},
	{"int", scalar{"integer", `^\+?[0-9]+$`, number}},
	{"number", scalar{"number", `^\+?([0-9]+\.?[0-9]*|\.[0-9]+)([Ee][+-]?[0-9]+)?$`, number}},
	{"duration", scalar{"duration", durationPattern, duration}},
	{"seconds", scalar{"duration in whole seconds", durationPattern, duration}},
	{"address", scalar{noun: "IP address", pattern: `^(` + addressPattern + `)$`}},
	{"prefix", scalar{noun: "IP address with an optional prefix length", pattern: `^(` + addressPattern + `)(/[0-9]{1,3})?$`}},
	{"endpoint", scalar{noun: "IP address with an optional port",
		pattern: `^(` + ipv4Pattern + `(:[0-9]+)?|` + ipv6Pattern + `|\[` + ipv6Pattern + `\]:[0-9]+)$`}},
	{"name", scalar{noun: "name of 1 to 63 lower-case letters, digits and inner hyphens", pattern: `^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`}},
	{"label", scalar{noun: "name of 1 to 63 letters, digits, dots, hyphens and underscores", pattern: `^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`}},
	{"title", scalar{noun: "name of 1 to 63 letters, digits, dots, hyphens, underscores and inner spaces",
		pattern: `^[A-Za-z0-9]([A-Za-z0-9._ -]{0,61}[A-Za-z0-9._-])?$`}},
	{"netmask", scalar{noun: "prefix length (1 to 32, for IPv6 1 to 128), or IPv4 netmask", pattern: `^(/?\+?[0-9]+|` + ipv4Pattern + `)$`}},
	{"socket", scalar{noun: "absolute path", pattern: `^(/|$)`}},
	{"url", scalar{noun: "http or https URL", pattern: `^[Hh][Tt][Tt][Pp][Ss]?://`}},
	{"urlpath", scalar{noun: "URL path", pattern: `^/`}},
	{"file", scalar{noun: "path, absolute or relative to the daemon's configuration file"}},
	{"absolute", scalar{noun: "absolute path", pattern: `^/`}},
	{"regexp", scalar{noun: "regular expression (RE2)"}},
	{"range", scalar{noun: "range in the form `FIRST-LAST`", pattern: `^[0-9]+ *- *[0-9]+$`}},
	{"asdot", scalar{noun: "AS number in the form `1.10`", pattern: `^[0-9]+\.[0-9]+$`}},
	{"rate", scalar{noun: "rate in the form `N/s`, `N/m` or `N/h`", pattern: `^[0-9]{1,7}r?/[smh]$`}},
	{"size", scalar{noun: "size in bytes, or with one of the units kB, MB, GB, KiB (k), MiB (m) and GiB (g)",
		pattern: `^[0-9]{1,16} ?(B|[kKmMgG]|[kKMG]B|[KMG]iB)?$`}},
	{"headers", scalar{noun: "mapping of header names to values"}},
}
