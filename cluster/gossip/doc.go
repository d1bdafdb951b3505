// Package gossip defines the communication between the nodes of a cluster: the kinds of messages and requests, and the records that each node
// announces. It also creates a daemon's cluster node, and the keeper of its leases, from the cluster mapping of its configuration file.
package gossip
