package page

import (
	"context"
	"fmt"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/clienttext"
	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/controller/bans"
	"github.com/drover-lb/drover/controller/server/apiserver"
	"github.com/drover-lb/drover/internal/access"
)

const (
	// shownBans is the number of the newest bans that the page gets.
	shownBans = 200
	// banDuration is the length of a ban from the page, whose button takes no options.
	banDuration = time.Hour
)

// clients is the response to a request of the page for one client, or for the busiest ones.
type clients struct {
	When     time.Time         `json:"when"`
	Top      *api.TopClients   `json:"top,omitempty"`
	Client   *api.ClientReport `json:"client,omitempty"`
	Text     string            `json:"text,omitempty"` // describes Client
	Bans     []api.Ban         `json:"bans"`
	BanCount int               `json:"ban_count"`
}

// readClients implements Clients of [web.Options]. Whoever may not change things sees what a viewer does.
func readClients(ctx context.Context, d *apiserver.Server, operator bool, address string) (_ *clients, err error) {
	reader := bans.Caller{User: &access.User{Role: access.Viewer}}
	if operator {
		reader.User = nil
	}
	out := new(clients)
	if operator && address != "" {
		out.Client, err = d.Client(ctx, address)
		if err != nil {
			return nil, err
		}
		out.Text = clienttext.Explain(out.Client, time.Now())
	} else {
		out.Top = d.TopClients(ctx, reader.User)
	}
	all := d.Bans.List(reader)
	out.When, out.Bans, out.BanCount = time.Now(), all[:min(len(all), shownBans)], len(all)
	return out, nil
}

// banner changes bans; [bans.Service] implements it.
type banner interface {
	Ban(context.Context, bans.Caller, *api.BanRequest) (*api.BansChanged, error)
	Unban(context.Context, bans.Caller, *api.UnbanRequest) (*api.BansChanged, error)
}

func (p *changer) ban(ctx context.Context, who string, w *changeRequest) (*routes.PageResult, error) {
	if w.DryRun {
		return &routes.PageResult{Title: "Ban " + w.Prefix, Button: "Ban for an hour", Effects: []string{
			"All directors drop its packets to every VIP for an hour, also on open connections.",
			"For another time, or only one service, use drover ban."}}, nil
	}
	out, err := p.bans.Ban(ctx, bans.Caller{Text: who}, &api.BanRequest{Prefixes: []string{w.Prefix}, Seconds: int64(banDuration.Seconds())})
	if err != nil {
		return nil, err
	}
	return &routes.PageResult{Effects: append([]string{w.Prefix + " is banned."}, out.Notes...)}, nil
}

func (p *changer) unban(ctx context.Context, who string, w *changeRequest) (*routes.PageResult, error) {
	q, subject := &api.UnbanRequest{List: w.List, Service: w.Service}, "the list "+w.List
	if w.List == "" {
		q.Prefixes, subject = []string{w.Prefix}, "all bans within "+w.Prefix
	}
	if w.Service != "" {
		subject += " at service " + w.Service
	}
	if w.DryRun {
		return &routes.PageResult{Title: "Unban", Button: "Unban", Effects: []string{"All directors lift " + subject + "."}}, nil
	}
	out, err := p.bans.Unban(ctx, bans.Caller{Text: who}, q)
	if err != nil {
		return nil, err
	}
	effects := append([]string{fmt.Sprintf("Prefixes that are no longer banned by them: %d.", out.Changed)}, out.Notes...)
	for i := range out.Remaining {
		effects = append(effects, "Still in force: "+clienttext.DescribeBan(&out.Remaining[i], time.Now()))
	}
	return &routes.PageResult{Effects: effects}, nil
}
