// Package distconf reads the configuration file of a distributor: its listeners, pools and routes.
//
// Load returns a File in which names are replaced by indexes and patterns are compiled, so that serving a request needs no lookups by name.
// A File is immutable; a reload creates a new one.
package distconf
