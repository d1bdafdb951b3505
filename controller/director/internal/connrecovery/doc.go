// Package connrecovery fetches the connections that real servers and other directors know, and has the kernel's table reconciled with them.
//
// It does so for three reasons, each in a goroutine of its own:
//
//   - Traffic has moved to this director, after a crash, a handover, a split brain, or a change of a VIP's group or of the anycast routes.
//     All agents and directors are asked several times, because connections open and close while the traffic moves. The agents are asked
//     again at growing intervals for several minutes (moves.go).
//   - A drain is about to end, or a real server has entered the table. Its agent is asked (servers.go).
//   - This director may lack connections of one that gets traffic, because it has just started, or sync datagrams were lost. That director
//     is asked, so that its crash loses nothing even if the servers have no agents (standby.go).
//
// Lists arrive in chunks, which go straight to the kernel (survey.go). They have no deadline while they make progress.
//
// Each director corrects only its own table. It also serves that table to the others (serve.go).
package connrecovery
