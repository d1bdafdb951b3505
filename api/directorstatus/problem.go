package directorstatus

// Problem is a fault on the path of clients that health checks do not detect.
type Problem struct {
	Code    ProblemCode `json:"code"`
	Service string      `json:"service"`          // name
	Server  string      `json:"server,omitempty"` // name; "" if the problem affects the whole service
	Text    string      `json:"text"`
	Fix     string      `json:"fix,omitempty"`
	Outage  bool        `json:"outage,omitempty"` // no client of the service is served
}

// ProblemCode is the kind of a [Problem].
type ProblemCode string

// Kinds of problems.
const (
	NoReplies     ProblemCode = "no-replies"     // of a real server with masquerading; the daemon adds it from handshakes
	MixedFamilies ProblemCode = "mixed-families" // in combination with connection synchronisation
	PortsUnmarked ProblemCode = "ports-unmarked"
	PortsOpen     ProblemCode = "ports-open" // of the director, at the VIPs of sources

	ListsUnenforced ProblemCode = "clients-unenforced" // so the service has no real servers on this director
)
