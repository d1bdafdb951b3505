// Package secrets hides the secrets in configurations.
//
// The attribute "secret" in the descriptions of the keys (keys.txt) defines them. "make generate" collects these keys in paths.txt.
package secrets

import (
	_ "embed" // for paths
	"regexp"
	"strings"
	"sync"
)

// Hidden replaces a secret.
const Hidden = "(hidden)"

// Part is the part of a key's value that is secret.
type Part string

// The parts.
const (
	Value     Part = "value"     // all of it
	Field     Part = "field"     // what follows the name in NAME: VALUE
	Query     Part = "query"     // the query and the user information of a URL or path
	URL       Part = "url"       // everything in a URL except for its scheme and host
	Arguments Part = "arguments" // all elements of a list except for the first
)

var (
	fieldName = regexp.MustCompile(`^[^\s:]+: ?`)
	userInURL = regexp.MustCompile(`^(\w+://)[^/?]*@`)
	origin    = regexp.MustCompile(`^\w+://[^/?@]*(/|$)`)
)

// Cut splits a single value into a public beginning and the rest, which is "" if the value has no secret.
func (p Part) Cut(text string) (public, secret string) {
	switch p {
	case Field:
		public = fieldName.FindString(text)
	case Query:
		public = text
		if m := userInURL.FindStringSubmatch(text); m != nil {
			public = m[1]
		} else if i := strings.IndexByte(text, '?'); i >= 0 {
			public = text[:i+1]
		}
	case URL:
		public = origin.FindString(text)
	case Value, Arguments:
	}
	return public, text[len(public):]
}

// Hide returns a single value without its secret.
func (p Part) Hide(text string) string {
	if public, secret := p.Cut(text); secret != "" {
		return public + Hidden
	}
	return text
}

// paths has a line for each secret key: its path, in which * stands for any name, and its [Part].
//
//go:embed paths.txt
var paths string

// Keys returns the secret part of each key that has one, by its path in a file, such as services.checks.headers.
func Keys() map[string]Part {
	out := make(map[string]Part)
	for line := range strings.Lines(paths) {
		if path, part, ok := strings.Cut(strings.TrimSpace(line), " "); ok && path != "#" {
			out[path] = Part(part)
		}
	}
	return out
}

// key is a key that is secret, or that has secret keys below it.
type key struct {
	path     string
	part     Part // of a value that is not a mapping; "" if that is public
	children map[string]*key
}

// tree returns the top level of all kinds of files, followed by all keys below it.
var tree = sync.OnceValue(func() []*key {
	all := []*key{{children: map[string]*key{}}}
	for path, part := range Keys() {
		k := all[0]
		for name := range strings.SplitSeq(path, ".") {
			if k.children[name] == nil {
				k.children[name] = &key{children: map[string]*key{}}
				all = append(all, k.children[name])
			}
			k = k.children[name]
		}
		k.path, k.part = path, part
	}
	return all
})

// below returns the children of keys that have a name.
func below(keys []*key, name string) (out []*key) {
	for _, k := range keys {
		for _, child := range []*key{k.children[name], k.children["*"]} {
			if child != nil {
				out = append(out, child)
			}
		}
	}
	return out
}

// HideValue returns a single value of the key at a path without its secret.
func HideValue(path, text string) string {
	keys := tree()[:1]
	for name := range strings.SplitSeq(path, ".") {
		keys = below(keys, name)
	}
	if len(keys) == 0 || keys[0].part == "" {
		return text
	}
	return keys[0].part.Hide(text)
}
