// Package tickets implements the TLS session ticket keys that all members of a pool share: which key issues tickets at a given time, which
// others are accepted, and the key file formats of common web servers. It uses neither clocks nor the network.
package tickets
