// Package keyshare distributes TLS session ticket keys in a cluster. The active director generates them, the other directors have
// a copy, and each member of a pool gets the keys of its pool.
//
// Gossip records contain only versions, never keys. A node that sees a newer version requests the keys in a message to that node
// only. A director without keys also requests them from the members of the pool, so that they survive the loss of all directors.
package keyshare
