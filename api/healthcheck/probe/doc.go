// Package probe implements the health checks of real servers, with one file per type of check.
//
// A probe ends with its context, closes all its resources, and reads a limited amount of data. Its errors are short texts for users, without
// the address, which is shown next to them.
//
// [Prober] implements all checks. [Poller] is a faster path for the ordinary outcomes of TCP and HTTP checks, with the same results.
package probe
