package client

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"

	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/textfile"
)

// Source has the VIPs and services that a program owns, and what it needs to choose them.
type Source struct {
	_       extensible
	Name    string `json:"name"`
	Version string `json:"version"` // for [Client.ApplySource]; "none" before the first change
	Content string `json:"content"` // as it was applied

	Addresses []netip.Prefix    `json:"addresses"` // the ranges that its VIPs must be in
	Reserved  []netip.Addr      `json:"reserved"`  // the addresses in these ranges that the specification uses
	Skipped   map[string]string `json:"skipped"`   // the services that are not served, with the reasons

	Leader    bool           `json:"leader"`    // the responding director orders changes
	Epoch     uint64         `json:"epoch"`     // of the leader; it changes with each takeover
	Directors []netip.Addr   `json:"directors"` // the addresses of the directors
	Networks  []netip.Prefix `json:"networks"`  // the subnets of the interface on which the responding director serves the VIPs
}

// Source returns a source that the specification declares. It needs the role admin.
func (c *Client) Source(ctx context.Context, name string) (*Source, error) {
	out := new(Source)
	if err := c.do(ctx, http.MethodGet, "/v1/sources/"+url.PathEscape(name), false, nil, out); err != nil {
		return nil, err
	}
	return out, nil
}

// ApplySource replaces the VIPs and services of a source with YAML or JSON text. Unless ifVersion is "", that version must be in force.
// If new VIPs are in use, nothing is changed, and [Error].AddressesInUse has them. It needs the role admin.
func (c *Client) ApplySource(ctx context.Context, name string, content []byte, ifVersion string) (*Result, error) {
	text, err := textfile.Decode(content) // encoding/json would replace invalid bytes
	if err != nil {
		return nil, fmt.Errorf("invalid content: %w", err)
	}
	in := admin.Change{Content: string(text), IfVersion: ifVersion}
	return c.change(ctx, http.MethodPut, "/v1/sources/"+url.PathEscape(name), in, false)
}
