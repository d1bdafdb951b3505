// Package split limits the harm of a split brain. In mode priority, the [Arbiter] leaves one holder as long as the directors see each
// other by ARP. In all modes, the [Tracker] finds the end of a split, after which the winner repeats its announcements and role hooks.
package split
