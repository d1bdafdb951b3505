// Package clusterconf reads the `cluster:` mapping that the configuration files of all daemons of a cluster share: the identity of
// this node, the voters, the lease and the key file.
//
// It is a leaf: values in, errors with line and column out.
package clusterconf
