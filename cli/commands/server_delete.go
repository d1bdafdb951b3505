package commands

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

func deleteServer(ctx context.Context, c *cli.Context, d *api.Client) error {
	ref, one, server, err := serverOf(c)
	if err != nil {
		return err
	}
	deleteListed := inServices(ref, one, server, func(r edit.Ref) edit.Change { return edit.DeleteServer(r, server) })
	q := api.Forget{Server: cmp.Or(server.Name, server.Addr.String()), Who: connect.User(), DryRun: true}
	member, refusal := api.ForgetMember.Call(ctx, d, q)
	doc, err := api.GetSpecification.Call(ctx, d)
	if err != nil {
		return err
	}
	var m memberState
	namesMembers := strings.Contains(doc.Content, "drained") || strings.Contains(doc.Content, "members") // parsing may take long
	if member.Node != "" || refusal != nil || namesMembers {
		m = memberStateIn(doc, ref, one, server, member)
	}
	switch {
	case m.inScope && refusal != nil && !m.listed:
		return refusal
	case !m.inScope || refusal != nil || member.Node == "" && !m.drained:
		return changeService(ctx, c, d, ref, deleteListed)
	}
	q.Server, q.DryRun = cmp.Or(member.Node, server.Name), c.Bool("dry-run")
	var edits []edit.Change
	if m.listed {
		edits = append(edits, deleteListed)
	}
	if m.drained {
		edits = append(edits, edit.ForgetMember(q.Server))
	}
	return deleteMember(ctx, c, d, doc, q, edits)
}

// memberState is what a specification has about a server that may be a member of a pool.
type memberState struct {
	inScope bool // the command names no service, or one that may have the member
	listed  bool // in real_servers
	drained bool // or has settings, by the name of its node
}

func memberStateIn(doc *api.Document, ref edit.Ref, one bool, server edit.ServerRef, member *api.Forgotten) (m memberState) {
	s := new(spec.Spec)
	if f, err := spec.ParseSpec("", []byte(doc.Content)); err == nil { // otherwise an edit reports the error
		s = &f.Spec
	}
	services, pools := s.Services, []string(nil)
	if svc, err := ref.Find(s); one && err == nil {
		services, pools = []spec.Service{*svc}, svc.PoolNames()
	} else if one && slices.ContainsFunc(s.Distribution.PoolConfigs(), func(p distconf.Pool) bool { return p.Name == ref.Name }) {
		services, pools = nil, []string{ref.Name}
	}
	m.inScope = !one || slices.ContainsFunc(pools, func(pool string) bool { return member.Node == "" || slices.Contains(member.Pools, pool) })
	m.listed = slices.ContainsFunc(services, func(svc spec.Service) bool { return server.Index(&svc) >= 0 })
	undrained := s.Clone()
	m.drained = edit.ForgetMember(cmp.Or(member.Node, server.Name))(&undrained) == nil && !undrained.Equal(s)
	return m
}

// deleteMember forgets a member before the edits end its drains, so that it gets no clients in between.
func deleteMember(ctx context.Context, c *cli.Context, d *api.Client, doc *api.Document, q api.Forget, edits []edit.Change) error {
	if given := c.String("if-version"); given != "" && given != doc.Condition() {
		return &admin.Error{Status: http.StatusConflict, Text: fmt.Sprintf("version %s is in force, not %s", doc.Condition(), given)}
	}
	member, err := api.ForgetMember.Call(ctx, d, q)
	if err != nil {
		return err
	}
	for _, w := range member.Warnings {
		fmt.Fprintf(c.App.ErrWriter, "warning: %s\n", w)
	}
	switch {
	case member.Node == "" || wantsJSON(c):
	case q.DryRun:
		fmt.Fprintf(c.App.Writer, "# the member %s would be forgotten\n", member.Node)
	default:
		fmt.Fprintf(c.App.Writer, "the member %s is forgotten\n", member.Node)
	}
	switch {
	case len(edits) > 0:
		return change(ctx, c, d, edits...)
	case wantsJSON(c):
		return reportChange(c, &admin.Changed{Version: doc.Version, Stored: []string{}, Changes: []string{"- member: " + q.Server}}, false)
	}
	return nil
}
