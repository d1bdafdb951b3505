// Package problem is the catalogue of everything that can be wrong with a site. Daemons report a [Problem] to each other, the verdict
// lists it, and a verification returns it as evidence.
//
// To add a problem, define its kind in kinds.go, and run make generate, which writes the table in the manual.
package problem

import (
	"cmp"
	"slices"
	"time"
)

// Severity is the effect of a [Problem] on the verdict. A director treats one that it does not know as Degraded.
type Severity string

// Severities, in descending order.
const (
	Critical Severity = "critical" // clients are not served
	// CriticalIfActive is Critical while the reporting director serves the problem's VIP, or any VIP if it has none; otherwise Degraded.
	// A verdict never contains it.
	CriticalIfActive Severity = "critical_if_active"
	Degraded         Severity = "degraded"
	Notice           Severity = "notice" // does not affect the verdict
)

// Problem is a fault, as made by [Kind.New]. It describes itself completely, so directors also show codes of later versions.
type Problem struct {
	Code     string   `json:"code"` // for programs, and a label of metrics
	Severity Severity `json:"severity"`
	Summary  string   `json:"summary,omitempty"` // a few words for the headline
	Text     string   `json:"text"`              // the effect, including the name of the node
	Cause    string   `json:"cause,omitempty"`   // the evidence
	Fix      string   `json:"fix,omitempty"`
	// Since is when the problem began, on the clock of the node that found it.
	Since time.Time `json:"since,omitzero"`
	// The affected objects.
	VIP     string `json:"vip,omitempty"`
	Node    string `json:"node,omitempty"`
	Service string `json:"service,omitempty"`
	Pool    string `json:"pool,omitempty"`
	Server  string `json:"server,omitempty"`
	Port    uint16 `json:"port,omitempty"` // of VIP
	// Subject distinguishes problems that agree in their code and these objects, such as the files of two certificates.
	Subject string `json:"subject,omitempty"`
	// Total is set if no client of VIP is served while the problem is critical.
	Total bool `json:"total,omitempty"`
	// AllClients is set if no client of Service or Pool is served while the problem is critical. [ServiceDown] implies that.
	AllClients bool `json:"all_clients,omitempty"`
	// WholePort is set if no client of Port is served while the problem is critical.
	WholePort bool `json:"whole_port,omitempty"`
}

// Subjects that affect notifications.
const (
	ByDrain    = "drain"    // of [NoRedundancy]: real servers are out on purpose
	ByFailover = "failover" // of [StandbyUnavailable], only in incidents: the director has just lost its VIPs
	ByReboot   = "reboot"   // of [ServerDown] and [PoolImpaired], only in incidents: the host has not returned
	ByRestarts = "restarts" // of [DaemonFault], only in incidents: the daemon keeps restarting
	OfTable    = "table"    // of [Routing]: the IPVS tables differ
)

// Details describes one occurrence of a [Kind], which supplies Code and Summary, and Severity unless it is set.
type Details Problem

// Key identifies a problem across evaluations and sources.
type Key struct{ code, vip, node, service, pool, server, subject string }

// Key returns the code and the subject. The node is only the subject if there is no VIP, service or pool; otherwise it is whichever
// reports the problem, or is affected most.
func (p *Problem) Key() Key {
	k := Key{p.Code, p.VIP, p.Node, p.Service, p.Pool, p.Server, p.Subject}
	if k.vip != "" || k.service != "" || k.pool != "" {
		k.node = ""
	}
	return k
}

// Is reports whether p has the code of one of the kinds.
func (p *Problem) Is(kinds ...*Kind) bool {
	return slices.ContainsFunc(kinds, func(k *Kind) bool { return k.Code == p.Code })
}

// OfCertificate reports whether p is about the validity or the order of a certificate.
func (p *Problem) OfCertificate() bool {
	return p.Is(CertificateExpires, CertificateExpired, OrderFailed)
}

// Sort puts the most severe problems first, and among those, causes before their consequences. Otherwise it keeps their order.
func Sort(list []Problem) {
	order := []Severity{Critical, CriticalIfActive, Degraded, Notice}
	slices.SortStableFunc(list, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(slices.Index(order, a.Severity), slices.Index(order, b.Severity)), cmp.Compare(a.causeRank(), b.causeRank()))
	})
}

// IsCause reports whether p can explain other problems.
func (p *Problem) IsCause() bool { return p.causeRank() < len(causes) }

func (p *Problem) causeRank() int {
	if i := slices.IndexFunc(causes, func(k *Kind) bool { return k.Code == p.Code }); i >= 0 {
		return i
	}
	return len(causes)
}

// InGrace reports whether p is younger than [Kind.Grace]. now must be from the clock of Since.
func (p *Problem) InGrace(now time.Time) bool {
	grace := p.Kind().Grace
	return grace > 0 && now.Sub(p.Since) < grace
}

// Lasting removes the problems that are in their grace period from list.
func Lasting(list []Problem, now time.Time) []Problem {
	return slices.DeleteFunc(list, func(p Problem) bool { return p.InGrace(now) })
}

// Texts returns the text of each problem.
func Texts(list []Problem) (out []string) {
	for i := range list {
		out = append(out, list[i].Text)
	}
	return out
}

// ByText orders problems alphabetically.
func ByText(a, b Problem) int { return cmp.Compare(a.Text, b.Text) }
