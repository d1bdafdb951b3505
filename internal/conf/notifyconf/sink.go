package notifyconf

import (
	"log/slog"
	"slices"
	"time"
)

// Limits and defaults of sinks.
const (
	MaxSinks = 16

	DefaultTimeout = 10 * time.Second // of one attempt
	MinTimeout     = 100 * time.Millisecond
	MaxTimeout     = time.Minute

	DefaultRetryFor = time.Hour
	MaxRetryFor     = 24 * time.Hour

	DefaultUser = "nobody" // the user that programs run as

	// Ports of SMTP: RFC 5321 section 4.5.4.2, and RFC 8314 section 7.3.
	DefaultMailPort     = 25
	DefaultImplicitPort = 465

	maxText       = 4 << 10 // bytes of a text, a URL or a command
	maxHeaders    = 32
	maxRecipients = 100 // RFC 5321 section 4.5.3.1.8: the minimum that every server accepts
)

// Kinds of events, in the order in which they are documented.
const (
	Role        = "role"        // this director became active or standby
	Health      = "health"      // a real server, or the sorry server or panic of a service
	Drain       = "drain"       // the drain of a real server
	Weights     = "weights"     // an adaptive weight has changed much, or its server no longer reports a load
	Tracker     = "tracker"     // the reasons why this director cannot be active
	Conflict    = "conflict"    // another host claims a VIP
	Election    = "election"    // a node that is incompatible with the election
	Late        = "late"        // this process was starved of CPU
	Spec        = "spec"        // a change of the specification
	Gossip      = "gossip"      // two nodes with the same name
	Handover    = "handover"    // requested by an operator
	Maintenance = "maintenance" // enabled or disabled
	BGP         = "bgp"         // routers should prefer other directors, or no longer; lost and restored sessions
	Keys        = "keys"        // the cluster's keys changed
	Reload      = "reload"      // a file that was rejected, or only partly applied
	Sync        = "sync"        // of connections, before preempting
	Timeouts    = "timeouts"    // of connections, set by an operator
	Zero        = "zero"        // counters reset by an operator
	Ban         = "ban"         // clients were banned, or bans were lifted
	Verdict     = "verdict"     // the site became healthy, degraded or critical
	RoleHook    = "hook"        // a role hook has failed or recovered
	Notify      = "notify"      // a sink has failed or recovered
	Incident    = "incident"    // an outage, or a failure with its consequences, began or ended
	Test        = "test"        // drover notify test; sent to every tested sink
)

// Kinds lists the kinds that all selects. A file can also select [Incident], which repeats them for people.
var Kinds = []string{
	Role, Health, Drain, Weights, Tracker, Conflict, Election, Late, Spec, Gossip, Handover, Maintenance, BGP, Keys, Reload, Sync, Timeouts,
	Zero, Notify, Verdict, RoleHook, Ban,
}

// optional are the kinds that sinks receive only if selected: routine operations, problems that
// resolve themselves, and failing sinks, because further events could make more of them fail.
var optional = []string{Weights, Sync, Timeouts, Zero, Notify, Ban}

// DefaultKinds returns the kinds that a sink receives by default.
func DefaultKinds() []string {
	return slices.DeleteFunc(slices.Clone(Kinds), func(k string) bool { return slices.Contains(optional, k) })
}

// Sink is a recipient of events. One of Webhook, Script and Mail is set.
type Sink struct {
	Name     string        // unique; letters, digits and hyphens
	Events   []string      // subscribed kinds
	Level    slog.Level    // the lowest subscribed level: info, warn or error
	Timeout  time.Duration // of one attempt, MinTimeout to MaxTimeout
	RetryFor time.Duration // maximum age of an event for a retry, 0 to MaxRetryFor; each event is sent at least once
	Webhook  *Webhook
	Script   *Script
	Mail     *Mail
}

// Takes reports whether the sink subscribes to events of a kind and level.
func (s *Sink) Takes(kind string, level slog.Level) bool {
	return level >= s.Level && slices.Contains(s.Events, kind)
}

// Kind returns webhook, script or mail.
func (s *Sink) Kind() string {
	switch {
	case s.Webhook != nil:
		return "webhook"
	case s.Script != nil:
		return "script"
	}
	return "mail"
}

// Files returns the paths of the files that the sink reads: secret ones that only their owner may read, and others.
func (s *Sink) Files() (secret, public []string) {
	add := func(to *[]string, path string) {
		if path != "" {
			*to = append(*to, path)
		}
	}
	if w := s.Webhook; w != nil {
		add(&secret, w.SecretFile)
		add(&public, w.CA)
	}
	if m := s.Mail; m != nil {
		add(&secret, m.AuthFile)
		add(&public, m.CA)
	}
	return secret, public
}

// Webhook is a URL to which events are posted.
type Webhook struct {
	URL        string   // http or https, without user and fragment
	Headers    []string // "Name: value"
	SecretFile string   // of the signature key; "" for none
	CA         string   // PEM file of trusted authorities; "" for the system's
}

// Script is a program that is run for each event.
type Script struct {
	Command []string // absolute path and arguments
	User    string
}

// TLS is the use of TLS with a mail server.
type TLS string

const (
	Opportunistic TLS = "opportunistic" // STARTTLS if the server offers it; the certificate is verified only if CA is set
	Required      TLS = "required"      // STARTTLS, or nothing is sent
	Implicit      TLS = "implicit"      // TLS from the first byte (RFC 8314, section 3)
	Off           TLS = "off"
)

// Mail is a mail server with the recipients.
type Mail struct {
	Host     string // name or address
	Port     uint16
	From     string   // an address without display name
	To       []string // likewise, at least one
	Helo     string   // the name for EHLO; "" for the host name
	TLS      TLS
	AuthFile string // its first line is USER:PASSWORD; "" for none
	CA       string // PEM file of trusted authorities; "" for the system's
}
