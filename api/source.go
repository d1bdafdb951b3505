package api

import "net/netip"

// Source is the state of a source: the VIPs and services that a program owns.
type Source struct {
	Name      string         `json:"name"`
	Version   string         `json:"version" doc:"For if_version; none before the first change."`
	Content   string         `json:"content"`
	Addresses []netip.Prefix `json:"addresses" doc:"The ranges that its VIPs must be in."`
	Reserved  []netip.Addr   `json:"reserved,omitempty" doc:"The addresses in these ranges that the specification uses."`

	Skipped   map[string]string `json:"skipped,omitempty" doc:"The services that are not served, with the reasons."`
	Leader    bool              `json:"leader" doc:"Whether the responding director is the leader, which processes all changes."`
	Epoch     uint64            `json:"epoch,omitempty" doc:"The epoch of the leader, which changes with each takeover."`
	Directors []netip.Addr      `json:"directors,omitempty" doc:"The addresses of the directors."`
	Networks  []netip.Prefix    `json:"networks,omitempty" doc:"The subnets of the interface on which this director serves the VIPs."`
}
