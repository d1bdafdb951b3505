// Package incident turns the problems of a verdict into incidents, each with one message when it begins and one when it ends.
//
// Pagers ignore messages for a key that is open, so every failure opens a key that is not. An outage has the key of what clients lose, and
// lasts as long as that. A lesser problem has the key of what has failed, and waits while an open incident explains it.
//
// One director, the sender, decides when incidents begin and end (tracker.go), and an end needs evidence (evidence.go). All directors
// replicate the result (ledger.go), including which sinks have accepted each message, and deliver what is missing (courier.go). Only
// [Pager] has a lock, a clock and a network.
package incident
