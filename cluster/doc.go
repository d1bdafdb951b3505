// Package cluster implements a node of a gossip cluster: membership, messages between nodes, records that are replicated to every
// node, and the keys that encrypt all traffic.
//
// A Node does nothing until Run is called. It then listens, joins the seeds, and keeps trying to join them, so that the sides of a
// partition reconnect however long it lasted. Gossip is only informative: it takes seconds to detect a failed member, so nothing that must
// be safe may depend on it.
//
// In a cluster of more than 32 members, changes of a record reach the directors immediately. Other members receive them with the next full
// state exchange, which can take minutes. Changes of a director's own records reach all members within a second.
//
// # The directory
//
// The packages below it build on a node, or on nothing:
//
//	gossip           what nodes tell each other: all records, messages and requests
//	election, lease  which director is active: a pure state machine, and its clock and network
//	replica          the replicated specification, as opaque documents
//	echo, tickets    probes of the paths that clients use; the keys of TLS session tickets
//
// # Trust
//
// Every holder of the key is a member and can send messages in the name of any node, because nodes have no individual identities. Packets
// from others are counted and dropped. A replayed packet is dropped as long as the receiver remembers its sender: each message carries the
// epoch in which its sender started and a number, which are checked against a window. A node that has just started remembers no senders, so
// protocols that must be safe against replays need numbers of their own.
//
// # Wire format
//
// A message is a user message of memberlist, which is labelled and encrypted (AES-GCM), and contains
//
//	type 1 | epoch 8 | number 8 | kind 1 | length 1, name of the sender | length 1, name of the receiver | payload
//
// with integers in big endian. Types are in envelope.go, the encryption of datagrams in datagram.go,
// and the format of records in records.go.
package cluster
