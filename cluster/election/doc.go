// Package election elects the active director for each group of virtual IP addresses.
//
// It is a state machine without clocks, goroutines or I/O: it takes messages, ticks and calls, and returns an [Output] with messages, role
// changes and events. The same calls always give the same output. One [Core] serves all groups of a node; it is not safe for concurrent
// use.
//
// # Lease mode
//
// A voter grants a group to one candidate at a time, for a lease that starts on the voter's clock when it receives the request. The
// candidate counts the lease from the time it sent that request, minus a drift allowance, and is active while it holds unexpired grants
// from a majority of the voters:
//
//	candidate holds until  sent + lease - drift   on its clock
//	voter     holds until  received + lease       on its clock,  received >= sent
//
// With clock rates between 0.9 and 1.1 of real time and a drift allowance of 0.2 leases, the candidate's lease expires first:
// 0.8/0.9 < 1/1.1. At Until - [Config.GiveUp] the role becomes [Yielding], and the address must be removed by
// Until. The caller should have the kernel enforce that deadline.
//
// After a start, a voter grants nothing until every lease that it may have granted earlier has expired. That takes one [Config.Lease], or
// the longest lease that its [Record] allows. A sole voter does not wait if its record shows that no other node can hold one of its leases.
// After a graceful shutdown, it only waits for the grants that it did make ([Config.GrantsEnd]).
// There is one exception: a candidate that holds an unexpired grant from before the voter's restart states this in its request and is
// granted the group again, because the voter cannot have granted it to another node in the meantime. Restarting a witness therefore does
// not interrupt an active director.
//
// # Overloaded nodes
//
// A paused machine looks like a failed one. A candidate for which a needless move is expensive therefore requests [SteadyLease] from the
// start ([Core.SetSteady]).
//
// Other leases last [Config.Lease]. If nodes are starved of CPU, by other processes or by the hypervisor, leases of that length would
// expire although no node has failed. Each node therefore measures how late it is scheduled, and reports that as a voter; each candidate
// also measures how long voters take to respond. A candidate requests leases several times as long as the worst of these delays: its own,
// and the worst in the least delayed majority of voters. Such leases last at most [Config.Longest] and end 30 seconds after the last
// delay. A delay of half a lease gives at least [SteadyLease] for five minutes. Lost messages and unresponsive nodes do not lengthen
// leases, because waiting would not help. The renewal interval grows by only a tenth of the added lease time, so that most of it is left to
// absorb delays. A candidate that is more delayed than another one lets that one take a free group first.
//
// Longer leases preserve the guarantee of a single active node:
//
//   - Each grant states its length, and the candidate uses that length, whatever it requested. Both sides of the inequality above therefore
//     use the same lease, with the same proportional drift allowance.
//   - A shorter grant does not shorten an earlier one: for the voter, the group is held until the latest expiry that it has granted to the holder.
//   - A voter grants more than [Config.Lease] only while its record on disk permits it: leases up to a given length, until a given time
//     ([Output.Record], [Core.Recorded]). After a restart it grants nothing until that time, or until a lease of that length has passed,
//     whichever is first. A start therefore takes no longer than the leases that were granted. The disk is written every 30 minutes
//     or when leases get longer, and never delays a response. If the disk cannot be written, leases stay short.
//   - On a graceful shutdown, a voter stores when its last grant expires ([Core.Promised]). Directors can therefore be restarted in
//     sequence: the first one votes again by the time the second one stops.
//   - A candidate that holds a grant from before the voter's restart is granted the group again, as above, and the voter then reserves the
//     group for it until the recorded time. If the candidate releases it, no other node can hold an earlier grant, and the group is free
//     immediately.
//   - [Config.Longest] may differ between nodes.
//
// A handover does not wait for a lease to expire, because the holder releases it. A holder whose lease has expired also releases it,
// once the addresses are removed. Other nodes never wait for a slow machine.
//
// # Messages
//
// Late, duplicate and replayed packets have no effect. A request contains the incarnations of both sides, a session number, which the voter
// assigned to this incarnation of the candidate and which increases with each new one, and a sequence number. Packets from before a restart
// of the voter carry another incarnation, packets from before a restart of the candidate a lower session number, and older packets of the
// same session a lower sequence number. A new incarnation of a candidate does not inherit, extend or cancel a grant of the previous one,
// whose address may still be configured.
//
// Each activation has an epoch higher than all that its voters have granted before. A voter that has lost its state starts
// from [Config.Epoch]; if that is taken from the wall clock, epochs increase even if all voters restart.
//
// A voter rejects a candidate whose stored version is older than the newest acknowledged [Version] that the voter knows. [Core.Confirmed]
// returns the version that a majority of voters knew when they granted the group. A change that is stored and confirmed therefore survives
// an election of that group, unless a majority of voters loses its disks: a voter confirms a version only after its record contains it.
// Another group may at that moment be granted to a candidate that lacks the change, so the active director of one fixed group must order
// all changes.
//
// Each active director restates the newest change under a new version. Voters also store which change that is ([Core.SetRestated]). A
// candidate whose newest change it is counts as having that version ([Core.SetStoredChange]). One that has a later, unacknowledged change
// must first rebuild the restated version ([Restated]).
//
// Before it campaigns, a candidate sends a probe, which acquires nothing. A voter remembers the candidates that it rejected and
// notifies them when the group becomes free; the probe is repeated every half [Config.Lease] in case that message is lost.
//
// # Voters
//
// The list of voters in force belongs to the cluster: see [VoterList]. [Config.Voters] is only the list that the operator wants. The active director
// moves from one to the other by joint consensus, as in Raft, with the epoch as the term:
//
//  1. A voter rejects candidates whose list is older than its own, and returns the newer one.
//  2. The active director first orders "old and new": from then on a director needs a majority of each list. Once majorities of both have stored that
//     on disk, it orders "new" by itself.
//  3. A director that finds an unfinished change orders it again in its own epoch before it completes it.
//  4. A change starts only when the configuration files of a majority of the old voters and of the new ones agree.
//  5. A node without a list takes it from the active director, or from a candidate that has received a response from every voter of its list since the last of
//     them started ([FlagInformed]). If no node has a list, they found a cluster with their files: at once if all have responded,
//     otherwise with a majority after [FoundingDelay], and never with [Config.Existing].
//  6. Lists are only compared within a cluster: see [Identity].
//
// A majority of the old list overlaps with the voters that have "old and new" on disk, so no director can become active with only the old
// list once "new" is in force. Groups change independently. Writing the list to disk does not delay responses: a voter states in each
// response which list it has saved.
//
// # Handover
//
// The successor of an active node first asks the voters to grant it the group after the current holder
// ([FlagNext]), and then asks the holder to release it. The voters respond when it does, so the group has no holder only for the duration
// of one message. Such a request is like any other: the candidate counts its lease from the time it was sent. A node that steps
// down on its own stays active briefly and offers the group to a waiting candidate ([Offer]), which then does the same.
//
// # Without a majority
//
// With [Config.Keep] or [Core.PermitAlone], a holder stays active when its lease runs out, so two nodes can be active. It releases its
// grants, campaigns like any other candidate, and confirms no version. It extends its own deadline, which therefore still passes if it
// hangs. It yields as soon as any voter names another holder, and reports to that one that both were active ([Contested]).
//
// # Priority mode
//
// This mode is for two hosts without a third voter: see [PriorityMode]. Two directors that cannot reach each other are
// both active, unless the caller sees the other one on the network ([Core.SetPeerServing]).
// If nodes are starved of CPU, a standby with a short lease waits up to a second before it considers the active node failed.
// When they reach each other again, the one with the higher priority stays active, unless it became active later, and either
// within the last ten seconds or without having received any advert.
package election
