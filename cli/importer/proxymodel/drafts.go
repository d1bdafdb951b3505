package proxymodel

import (
	"slices"
	"strings"
)

// WithDraft returns closed rules that remember the route which they replace, if that forwards all requests in the same way. The document
// has it as a comment, so that opening the route does not mean writing it from scratch.
func (r Rules) WithDraft(open Rules) Rules {
	if len(open) != 1 || open[0].Pool == "" {
		return r
	}
	return r.Map(func(a *Action) { a.draft = &open[0].Settings })
}

// withCopies returns a draft that does not remove the fields which an authentication service provides.
func (s *Settings) withCopies(f *ForwardAuth) *Settings {
	if s == nil || f == nil {
		return s
	}
	out := *s
	for _, field := range f.CopyHeaders {
		out.removeHeaders([]Header{{Op: OpRemove, Name: field[strings.Index(field, ">")+1:]}}, nil)
	}
	return &out
}

// keepDraftPools sets aside the pools that only drafts use.
func (s *Site) keepDraftPools(used map[string]bool) {
	wanted := map[string]bool{}
	for _, l := range s.Listeners {
		for _, r := range l.Rules {
			if r.draft != nil {
				wanted[r.draft.Pool], wanted[r.draft.Mirror] = true, true
			}
		}
	}
	s.draftPools = slices.DeleteFunc(slices.Clone(s.Pools), func(p *Pool) bool { return used[p.Name] || !wanted[p.Name] })
}

// draftRoute writes the draft of a closed route, with the conditions and the access rules of that route.
func (d *document) draftRoute(closed route, a *Action) {
	if a.draft == nil || a.Causes == nil {
		return
	}
	settings := *a.draft
	settings.BasicAuth, settings.ForwardAuth, settings.RateLimit = a.BasicAuth, a.ForwardAuth, a.RateLimit
	settings.Request = slices.Clone(settings.Request)
	for i, h := range settings.Request {
		if !h.Matches("Host") && !IsForwarded(h.Name) && placeholder.ReplaceAllString(h.Value, "") != "" { // it may be a credential
			settings.Request[i].Value = "…"
		}
	}
	open := Rule{Action: &Action{Settings: settings}}.route()
	open.Name = closed.Name
	open.Listener, open.WithoutTLS, open.Conditions, open.Not = closed.Listener, closed.WithoutTLS, closed.Conditions, closed.Not
	if open.Header != nil || open.Cookie != nil || open.Query != nil || open.Not != nil { // their values may be credentials
		open.Conditions, open.Not = Conditions{}, nil
		d.comment("  ", "Without the untranslated directives, the next route would have these keys instead of answer:")
	} else {
		d.comment("  ", "Without the untranslated directives, the next route would be:")
	}
	d.commentedItem(open)
}

// commentedItem writes an element of a list as a comment.
func (d *document) commentedItem(v any) {
	var text strings.Builder
	encode(v).write(&text, "- ")
	for line := range strings.Lines(text.String()) {
		d.WriteString("  # " + withoutSecrets(line))
	}
}
