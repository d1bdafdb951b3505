// Package quoting encodes text for the place where it is written, so that it stays text there: a shell's command line, a YAML file, a chat
// message or a terminal. Call the function of that place once, when the text is written, and keep the original until then.
//
// Package net/url does the same for URLs, and package route for the parts of a request. Values of header fields are never encoded: their
// parsers reject control characters.
package quoting
