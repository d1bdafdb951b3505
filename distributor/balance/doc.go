// Package balance selects real servers from a pool.
//
// A Pool is the state that all event loops share: which servers are up, how many active requests each one has, and which ones failed. It
// is locked only after failures. Each loop has its own Picker for each pool. Time and random numbers are arguments, so that tests can
// control them.
//
// Pick selects a server for a request, and every Pick that returned a server needs one Done. In between, Accepted, Answered and Fail
// report the evidence that begins and ends ejections.
package balance
