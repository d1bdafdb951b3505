// Package keyref turns the descriptions of configuration keys into JSON Schemas, reference pages and manual pages.
//
// Each package that reads keys describes them in a file keys.txt. "make generate" collects these files in all_keys.txt, which this package
// embeds, and rewrites packaging/schema, docs/reference and internal/conf/secrets/paths.txt. The tests compare each description with the
// parser.
//
// # Format
//
// A line in brackets begins a mapping; "short: KEY" after it means that a single value can stand for the mapping, and sets that key. A line
// "+NAME" includes the keys of another mapping. A key has a line with its name and type, then indented attributes, then its text:
//
//	[check] short: type
//
//	interval/service,pool: duration 20ms..1h
//	  default: 1s
//	  example: 5s
//	  The time between two probes.
//
// The names after the slash limit a key or an inclusion to some variants of the mapping. The kind of the file is a variant, and so is
// the name after the slash in a type such as {check/pool}, for that mapping and all below it.
//
// A type is one or more forms, separated by " | ". "list of" or "one or list of" can precede them, with an optional length, as in
// "list 0..16 of". A form is a list of words such as (arp, bgp), a mapping such as {check}, or one of the scalars in scalars.go, with an
// optional range: of the value for numbers and durations, otherwise of the length in bytes.
//
// The attributes are:
//
//	default   the default, in YAML. The tests check that it equals omitting the key
//	unset     what applies without the key, in words; or, with default, the exceptions
//	required  "yes", or a condition in words
//	example   a value in YAML; optional for words and booleans with a default. For a mapping, the tests use it to try the keys in it
//	with      a YAML mapping with other keys that the example needs; null removes a key
//	see       a page in docs
//	page      the kind of file whose reference describes this key, if several kinds have it
//	secret    the part of the value that only an admin may see: value, field, query, url or arguments (package internal/conf/secrets);
//	          or no. A key that accepts any text requires it
//	names     for a key with a variable name: a regular expression, and an example
//
// The text is Markdown, limited to code spans and lines that begin with "- ".
package keyref

//go:generate go test -run TestGeneratedFiles . -update
