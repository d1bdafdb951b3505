package access

import (
	"fmt"
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/certfile"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/problem"
)

const (
	// maxReportedLines limits the problems of each kind that are reported for the users file.
	maxReportedLines = 10
	// maxProblem limits the text of a problem, in bytes. Directors send it to each other.
	maxProblem = 500
	// tokenWarning is how long before the expiry of a user's last token warnings start.
	tokenWarning = 7 * 24 * time.Hour
)

// Problem is something that an administrator must fix in the files of a TLS listener. It contains no secret.
type Problem struct {
	Text string `json:"text"`
	// Notice is set if all users still have the intended access.
	Notice bool `json:"notice,omitempty"`
	// Certificate identifies the certificate whose validity is the problem. That degrades the verdict even if Notice is set.
	Certificate string `json:"certificate,omitempty"`
}

// Report is the state of the files of a TLS listener.
type Report struct {
	Files
	Problems []Problem
	// Name and Expires describe the certificate. They are zero if there is none.
	Name    string
	Expires time.Time
	// UsersDigest and ClientCADigest are equal on two hosts if these admit the same users and authorities.
	UsersDigest, ClientCADigest string
}

// Report returns the state of the files.
func (l *Loaded) Report(now time.Time) *Report {
	out := &Report{Files: l.Files, UsersDigest: digestOf(l.accounts)}
	var authorities []string
	for _, c := range l.authorities {
		authorities = append(authorities, string(c.Raw))
	}
	out.ClientCADigest = digestOfSet(authorities)
	if l.pair != nil {
		out.Name, out.Expires = certfile.Names(l.pair.Leaf)[0], l.pair.Leaf.NotAfter
	}
	out.Problems = append(l.failures(), l.warnings(now)...)
	for i := range out.Problems {
		out.Problems[i].Text = phrase.Line(out.Problems[i].Text, maxProblem)
	}
	return out
}

// failures returns the files and lines that cannot be used.
func (l *Loaded) failures() (out []Problem) {
	add := func(format string, args ...any) { out = append(out, Problem{Text: fmt.Sprintf(format, args...)}) }
	if l.errPair != nil {
		add("the certificate of the API cannot be loaded: %v", l.errPair)
	}
	if l.errAuthorities != nil {
		add("client_ca cannot be loaded: %v", l.errAuthorities)
	}
	if l.errUsers != nil {
		add("the users file cannot be read, so no user has access: %v", l.errUsers)
	}
	for _, e := range l.invalid[:min(len(l.invalid), maxReportedLines)] {
		add("a line of the users file grants nothing: %v", e)
	}
	if more := len(l.invalid) - maxReportedLines; more > 0 {
		add("%d more lines of %s grant nothing", more, l.Users)
	}
	return out
}

// warnings returns what has expired or will expire soon, and lines that cannot admit anybody.
func (l *Loaded) warnings(now time.Time) (out []Problem) {
	expiries := certfile.AuthorityExpiry("the API's client_ca", l.ClientCA, l.authorities, now)
	if l.pair != nil {
		what := "the API's certificate for " + certfile.Names(l.pair.Leaf)[0]
		expiries = slices.Concat(certfile.LeafExpiry(what, l.Cert, l.pair.Leaf, now),
			certfile.ChainExpiry(what, l.Cert, certfile.Chain(l.pair), now), expiries)
	}
	for _, x := range expiries {
		out = append(out, Problem{Text: x.Text, Notice: x.Is(problem.CertificateExpires), Certificate: x.Subject})
	}
	soon := now.Add(tokenWarning)
	lasting := make(map[string]bool) // users that have already been given a successor
	for i := range l.accounts {
		if a := &l.accounts[i]; !a.expired(soon) {
			lasting[a.Name] = true
		}
	}
	for i := 0; i < len(l.accounts) && len(out) < maxReportedLines; i++ {
		a, text := &l.accounts[i], ""
		switch {
		case a.hash == nil && l.ClientCA == "":
			text = "has no token, and client_ca is not set: add a line from drover token instead"
		case lasting[a.Name]:
			continue
		case a.expired(now):
			text = "expired at " + a.Expires.UTC().Format(time.RFC3339) + ": replace or delete the line"
		default:
			text = "expires at " + a.Expires.UTC().Format(time.RFC3339) + ": add a line with a new token"
		}
		out = append(out, Problem{Text: fmt.Sprintf("%s:%d: the user %s %s", l.Users, a.Line, quoteName(a.Name), text), Notice: true})
	}
	return out
}
