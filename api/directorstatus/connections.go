package directorstatus

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/drover-lb/drover/ipvs"
)

// SyncStatus is the state of the kernel's connection synchronisation.
type SyncStatus struct {
	Role    string         `json:"role"` // master, backup, "master and backup" or none, as last seen
	Want    string         `json:"want"` // the desired role
	Daemons []DaemonStatus `json:"daemons"`
	Error   string         `json:"error,omitempty"`
}

// DaemonStatus is a sync daemon of the kernel.
type DaemonStatus struct {
	Role      string     `json:"role"`
	Interface string     `json:"interface"`
	ID        uint8      `json:"id"`
	Group     netip.Addr `json:"group"`
	Port      uint16     `json:"port"`
	TTL       uint8      `json:"ttl"`
	MaxLen    uint16     `json:"max_len"`
}

// ConnectionStatus counts the connections of the services in the table, as of the last listing. On a backup, these are the connections that
// it has received, so two directors can be compared.
type ConnectionStatus struct {
	Active   uint64    `json:"active"`
	Inactive uint64    `json:"inactive"`
	At       time.Time `json:"at"`
}

// DrainStatus is the state of a draining real server.
type DrainStatus struct {
	Service    string    `json:"service"` // such as "TCP 192.0.2.10:80"
	Name       string    `json:"name"`    // of the service
	Server     string    `json:"server"`  // address and port
	ServerName string    `json:"server_name"`
	State      string    `json:"state"` // draining, drained or expired
	Since      time.Time `json:"since"`
	Until      time.Time `json:"until,omitzero"` // the deadline
	Then       string    `json:"then"`           // keep or remove
	Active     uint64    `json:"active"`
	Inactive   uint64    `json:"inactive"`
	Persistent uint64    `json:"persistent"`
	Text       string    `json:"text"` // the progress, such as "12 connections, 25 s left"

	Asked   time.Time `json:"-"` // when the drain was requested, by the clock of the requesting host; zero if unknown
	Counted bool      `json:"-"` // this director is active for the service and has counted the connections itself
}

// PathStatus is a change of the forwarding method, tunnel or port of a real server that is in progress.
type PathStatus struct {
	Service    string `json:"service"` // such as "TCP 192.0.2.10:80"
	Name       string `json:"name"`    // of the service
	Server     string `json:"server"`  // configured address and port
	ServerName string `json:"server_name"`
	From       string `json:"from"` // such as "direct routing"
	To         string `json:"to"`
	// Switched is set once new connections use the new path. The old one then remains for its connections.
	Switched    bool   `json:"switched"`
	Failure     string `json:"failure,omitempty"`     // of the last probe of the new path
	Connections int    `json:"connections,omitempty"` // that may still use the old path after the switch; absent before the first count
	// Waits is the reason why they are not counted exactly yet.
	Waits string `json:"waits,omitempty"`

	Key ipvs.Key         `json:"-"` // of the service
	Old ipvs.Destination `json:"-"` // the old path
}

// Text describes the state of the change in a sentence about the real server, without its subject.
func (p *PathStatus) Text() string {
	switch {
	case p.Waits != "":
		return fmt.Sprintf("uses %s, and keeps %s until the earlier connections have ended; %s", p.To, p.From, p.Waits)
	case p.Switched && p.Connections == 0: // they may not have been counted yet
		return fmt.Sprintf("uses %s, and keeps %s until the earlier connections have ended", p.To, p.From)
	case p.Switched:
		return fmt.Sprintf("uses %s, and keeps %s until the earlier connections have ended (%d open)", p.To, p.From, p.Connections)
	case p.Failure != "":
		return fmt.Sprintf("still uses %s, because %s does not work: %s", p.From, p.To, p.Failure)
	}
	return fmt.Sprintf("still uses %s, because no probe has passed with %s yet", p.From, p.To)
}
