package routes

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/secrets"
)

// PageResult is the response to a change on a web page: the expected effects of a dry run, or the actual ones.
type PageResult struct {
	Title     string   `json:"title,omitempty"`
	Button    string   `json:"do,omitempty"` // label of the button
	Effects   []string `json:"says"`
	Plan      string   `json:"plan,omitempty"` // as ipvsadm commands
	Version   string   `json:"version,omitempty"`
	Unchanged bool     `json:"unchanged,omitempty"`
}

// pageDrain is a drain requested on a page.
type pageDrain struct {
	Op        string `json:"op"` // drain or undrain
	Do        string `json:"do"` // the name of Op on a distributor's page
	Service   string `json:"service"`
	Server    string `json:"server"`
	DryRun    bool   `json:"try"`
	IfVersion string `json:"if_version"` // of the specification for which the effects were returned
}

// DrainFromPage starts or ends a drain for the user of a page.
func DrainFromPage(ctx context.Context, b Balancer, who string, request json.RawMessage) (*PageResult, error) {
	var in pageDrain
	err := json.Unmarshal(request, &in)
	op := cmp.Or(in.Op, in.Do)
	if err != nil || op != "drain" && op != "undrain" {
		return nil, admin.Refuse(http.StatusBadRequest, "invalid request: op must be drain or undrain")
	}
	q := admin.Drain{End: op == "undrain",
		ServerDrain: admin.ServerDrain{Service: in.Service, Server: in.Server, DryRun: in.DryRun, IfVersion: in.IfVersion, Who: who}}
	done, err := changeDrain(ctx, b, &q)
	if err != nil {
		return nil, err
	}
	if !q.DryRun {
		return PageResultOf(done), nil
	}
	list, err := b.Services(ctx)
	if err != nil {
		return nil, err
	}
	out := &PageResult{Title: "Drain " + q.Server + "?", Button: "Drain " + q.Server, Plan: PlanText(done),
		Effects: expectedEffects(list, &q, done.Servers)}
	if q.End {
		out.Title, out.Button = "End the drain of "+q.Server+"?", "End the drain"
	}
	if b.Lacks(admin.OpIfVersion) == "" {
		out.Version = cmp.Or(list.Version, admin.NoVersion)
	}
	return out, nil
}

// expectedEffects describes the effects of a drain, or of its end, on each service and pool. affected has the real servers of its dry run
// as SERVICE/SERVER, which include the same host under other names.
func expectedEffects(list *api.Services, q *admin.Drain, affected []string) []string {
	out := []string{}
	for _, s := range list.All() {
		var changed []*api.Server
		others := 0
		for i := range s.Servers {
			d := &s.Servers[i]
			named := d.Name == q.Server && cmp.Or(q.Service, s.Name) == s.Name
			if named || slices.Contains(affected, s.Name+"/"+d.Name) {
				changed = append(changed, d)
			} else if api.ConditionOf(d) == api.Serving {
				others++
			}
		}
		for _, d := range changed {
			if q.End {
				out = append(out, s.Name+": "+describeUndrain(d))
			} else {
				out = append(out, s.Name+": "+describeDrain(d, others))
			}
		}
	}
	return out
}

func describeUndrain(d *api.Server) string {
	text := d.Name + " gets new connections again"
	if i := slices.IndexFunc(d.Reasons, func(r api.Reason) bool { return r.Source != "specification" && r.Source != "drain" }); i >= 0 {
		text += ", once these other causes have ended: " + d.Reasons[i].Text
	}
	return text + "."
}

// describeDrain describes the drain of a real server. others is the number of servers that stay in its service.
func describeDrain(d *api.Server, others int) string {
	text := d.Name + " gets no new connections."
	if n := d.Counts.Active; n > 0 {
		text += fmt.Sprintf(" Its %d active connections continue until they end or the service's drain deadline expires.", n)
	}
	switch others {
	case 0:
		return text + " NO OTHER REAL SERVER IS IN SERVICE: new clients will be rejected."
	case 1:
		return text + " One other real server takes new connections."
	}
	return text + fmt.Sprintf(" %d other real servers take new connections.", others)
}

// PageResultOf describes a change that has been made.
func PageResultOf(done *admin.Changed) *PageResult {
	out := &PageResult{Effects: append([]string{}, done.Effects...), Version: done.Version, Unchanged: done.Unchanged}
	switch {
	case done.Unchanged:
		out.Effects = append(out.Effects, "Nothing has changed.")
	case done.Version == "": // a standalone distributor
		out.Effects = append(out.Effects, done.Warnings...)
	default:
		stored := strings.Join(done.Stored, ", ")
		out.Effects = append(out.Effects, fmt.Sprintf("Version %s is in force, and on the disks of %s.", done.Version, stored))
	}
	for node, why := range done.Missing {
		out.Effects = append(out.Effects, fmt.Sprintf("%s will get it when it is back: %s", node, why))
	}
	return out
}

// PlanText returns the changes to the table of the active director. A page shows no secrets, even to an admin.
func PlanText(done *admin.Changed) string {
	var text string
	_ = json.Unmarshal(done.Plan, &text)
	return strings.TrimSpace(secrets.HideLines(text))
}
