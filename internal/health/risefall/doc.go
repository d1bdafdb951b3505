// Package risefall derives the state of a server from health check results: a number of consecutive successes marks it up, and a number of
// consecutive failures marks it down.
package risefall
