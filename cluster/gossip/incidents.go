package gossip

import (
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/problem"
)

// IncidentsRecord is published by every director.
//
// Remnant of 0.10: it takes a director without this record for release 0.9, so the record is also published without any incident.
const IncidentsRecord Record[Incidents] = "incidents"

// maxIncidentBytes limits an [IncidentsRecord], which every node receives after each change.
const maxIncidentBytes = 48 << 10

// Incidents is a director's copy of the incidents of its site.
type Incidents struct {
	// List has one incident for each key: open outages first, then other open ones, and the latest ends.
	List []Incident `json:"list,omitempty"`
	// Sinks has the names of the director's sinks for incidents.
	Sinks []string `json:"sinks,omitempty"`
	// Planned has the beginning of the planned work that pages if it lasts, by the ID of its problem.
	Planned map[string]time.Time `json:"planned,omitempty"`
	// Stalled is set while the director cannot evaluate its site, so that another one must decide about incidents.
	Stalled bool `json:"stalled,omitempty"`
}

// Incident is an incident with its latest message. Copies share their slices, so these are replaced, never modified.
type Incident struct {
	Key      string           `json:"key"`
	Severity problem.Severity `json:"severity"`
	Title    string           `json:"title"`
	Opened   time.Time        `json:"opened"`
	Ended    time.Time        `json:"ended,omitzero"`
	Outcome  string           `json:"outcome,omitempty"` // why its last problem has ended
	Problems []Watch          `json:"problems,omitempty"`
	// Replaced has the failed members of pools that others have replaced. They open no incident until their agents have returned.
	Replaced []string `json:"replaced,omitempty"`
	// Revision orders the versions of a key. It is the time in milliseconds, or higher than all known revisions if these are later.
	Revision int64 `json:"revision"`
	// Tentative is set if a director has opened it without contact to an active one, and no sink has received it yet.
	Tentative bool `json:"tentative,omitempty"`

	// Message is the revision at which the latest message was written; 0 if release 0.9 has sent it.
	Message   int64    `json:"message,omitempty"`
	Author    string   `json:"author,omitempty"`
	Text      string   `json:"text,omitempty"` // while it is open
	Service   string   `json:"service,omitempty"`
	Server    string   `json:"server,omitempty"`
	HasCause  bool     `json:"has_cause,omitempty"` // Text names a problem that explains others
	Amended   bool     `json:"amended,omitempty"`   // an earlier message has opened it
	Delivered []string `json:"delivered,omitempty"` // the sinks that have accepted the message
	Audience  []string `json:"audience,omitempty"`  // the sinks that must receive the end
	Repeated  bool     `json:"repeated,omitempty"`  // the message only repeats one of a director that has failed
	// Receipts has one element for each sink and director that has tried it, also for earlier incidents with the key.
	Receipts []Receipt `json:"receipts,omitempty"`
}

// Receipt is what one director has sent to one of its sinks. Sinks with the same name on two directors may be different recipients.
type Receipt struct {
	Sink     string `json:"sink"`
	Director string `json:"by"`
	Tried    int64  `json:"tried"`              // the latest message that has left its queue
	Accepted int64  `json:"accepted,omitempty"` // the latest one that the sink has accepted
	Open     bool   `json:"open,omitempty"`     // that one was no end
	// Unconfirmed is the latest message that may have arrived although the sink has reported a failure.
	Unconfirmed     int64 `json:"unconfirmed,omitempty"`
	UnconfirmedOpen bool  `json:"unconfirmed_open,omitempty"` // that one was no end
}

// NeedsEnd reports whether the key may be open at the recipient. An unconfirmed end only cancels a beginning that was unconfirmed too.
func (r Receipt) NeedsEnd() bool { return r.Open || (r.UnconfirmedOpen && r.Unconfirmed > r.Accepted) }

// IsOpen reports whether the incident has not ended.
func (in *Incident) IsOpen() bool { return in.Ended.IsZero() }

// Watch is a problem that keeps an incident open, with all that a director needs to observe its end.
type Watch struct {
	// ID identifies the problem for release 0.10, which distinguishes neither the ports of a VIP nor the services of a real server.
	//
	// Remnant of 0.10: only stored data will need it.
	ID string `json:"id"`
	// Finding identifies the problem; "" if an earlier release has written the watch.
	Finding  string           `json:"finding,omitempty"`
	Code     string           `json:"code"`
	Severity problem.Severity `json:"severity"`
	Subject  string           `json:"subject,omitempty"`
	VIP      string           `json:"vip,omitempty"`
	Service  string           `json:"service,omitempty"`
	Pool     string           `json:"pool,omitempty"`
	Server   string           `json:"server,omitempty"`
	Port     uint16           `json:"port,omitempty"` // of VIP, if all of its clients fail
	// Reporter is the only node that can see the problem; "" if directors do.
	Reporter string `json:"reporter,omitempty"`
	// Symptoms has the codes of the problems that only a served client or a returned echo disproves.
	Symptoms []string `json:"symptoms,omitempty"`
	// PoolSize is the number of real servers before Server failed, if that is a member of a pool; otherwise 0.
	PoolSize int `json:"pool_size,omitempty"`
	// Unobserved is when evidence about the problem ceased; zero while it can be observed.
	Unobserved time.Time `json:"unobserved,omitzero"`
	// Deleted is set by drover server delete.
	Deleted bool `json:"deleted,omitempty"`
}

// Fit returns as much of r as fits into a record. It shortens the longest lists of problems first, then the texts, and then omits the last
// incidents. A successor opens another incident for the problems that it misses.
func (r Incidents) Fit() Incidents {
	const fewProblems, shortText = 8, 300
	r.List = slices.Clone(r.List)
	for most := 512; most >= fewProblems && Size(r) > maxIncidentBytes; most /= 2 {
		for i := range r.List {
			in := &r.List[i]
			in.Problems = in.Problems[:min(len(in.Problems), most)]
		}
	}
	if Size(r) > maxIncidentBytes {
		for i := range r.List {
			r.List[i].Text = phrase.Clip(r.List[i].Text, shortText)
		}
	}
	if Size(r.Planned) > maxIncidentBytes/4 {
		r.Planned = nil
	}
	for Size(r) > maxIncidentBytes {
		r.List = r.List[:len(r.List)*7/8]
	}
	return r
}
