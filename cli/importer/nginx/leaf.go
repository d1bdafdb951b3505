package nginx

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// leaf builds the action for a request whose location and variables are known. Its reader records the directives that the action carries.
type leaf struct {
	*translator
	state
	reader
	causes []proxymodel.Cause

	forService    []proxymodel.Header // fields that the authentication service needs
	editsLocation bool                // a new value of Location has no translation
}

func (t *translator) newLeaf(s state) *leaf {
	l := &leaf{translator: t, state: s, reader: newReader(s.scope)}
	l.takeAll("internal", "limit_except", "ssl_reject_handshake") // earlier phases have evaluated them
	return l
}

// fail closes the leaf.
func (l *leaf) fail(d *directive, err error) {
	l.causes = append(l.causes, proxymodel.Cause{By: d.st, Err: err})
}

// Prefixes of the directives that nginx ignores in some leaves.
var (
	// accessPhase runs after return and redirects.
	accessPhase = []string{"allow", "deny", "satisfy", "auth_basic", "auth_request", "limit_req", "try_files", "mirror"}
	// upstreamOnly applies only to requests that are passed on.
	upstreamOnly = []string{"proxy_", "grpc_", "resolver", "client_max_body_size", "underscores_in_headers", "ignore_invalid_headers", "gzip"}
)

// finish returns the rules of the leaf, or closes it if a directive applies to it that it has not translated.
func (l *leaf) finish(rules proxymodel.Rules, irrelevant ...string) proxymodel.Rules {
	if !l.socket.ssl {
		irrelevant = append(slices.Clip(irrelevant), "ssl_")
	}
	if causes := append(l.causes, l.untranslated(l.scope, irrelevant, l.reader, l.server.reader)...); len(causes) > 0 {
		rules = proxymodel.CloseFor(causes).WithDraft(rules)
	}
	return rules.Map(func(a *proxymodel.Action) { a.From = cmp.Or(a.From, l.blockOf(l.state).section) })
}

// values returns the arguments with that index of the directives in force, for bind.
func values(s *scope, name string, i int) (out string) {
	for _, d := range s.all(name) {
		out += d.arg(i) + " "
	}
	return out
}

// respond returns the rules for a response of nginx itself. by is nil for the response to a missing file.
func (t *translator) respond(s state, by *directive, answer proxymodel.Answer) proxymodel.Rules {
	return t.bind(values(s.scope, "add_header", 1), s, func(s state) proxymodel.Rules {
		l := t.newLeaf(s)
		a := proxymodel.Action{Settings: proxymodel.Settings{Answer: new(answer), Response: l.responseHeaders()}, From: t.blockOf(s).section}
		if by != nil {
			a.By = by.st
		}
		if answer.Body != "" {
			a.Answer.ContentType = cmp.Or(l.take("default_type").arg(0), "text/plain")
			a.Response = slices.DeleteFunc(a.Response, func(h proxymodel.Header) bool {
				if h.Matches("Content-Type") && h.Value != "" {
					a.Answer.ContentType = h.Value
				}
				return h.Matches("Content-Type")
			})
		}
		if answer.Status >= 400 { // a refusal opens nothing
			if answer.Body == "" {
				a.ErrorPages, _ = l.errorPages()
			}
			return proxymodel.Do(a)
		}
		return l.finish(proxymodel.Do(a), slices.Concat(accessPhase, upstreamOnly, []string{"error_page"})...)
	})
}

// redirect returns the rules for a redirect to a text with variables.
func (t *translator) redirect(s state, by *directive, status int, to string) proxymodel.Rules {
	return t.bind(to+" "+values(s.scope, "add_header", 1), s, func(s state) proxymodel.Rules {
		l := t.newLeaf(s)
		location, err := t.placeholders(proxymodel.URLTemplate(t.expand(to, s), variable), s, true)
		if err != nil {
			l.fail(by, err)
		}
		a := proxymodel.Action{Settings: proxymodel.Settings{Redirect: &proxymodel.Redirect{Location: location, Status: status}}, By: by.st}
		a.Response = l.responseHeaders()
		return l.finish(proxymodel.RedirectOn(t.socket.port, a, s.groups), slices.Concat(accessPhase, upstreamOnly, []string{"error_page"})...)
	})
}

// passDirectives pass a request to a server. nginx redirects to their location if a path lacks only its final slash.
var passDirectives = []string{"proxy_pass", "grpc_pass", "fastcgi_pass", "uwsgi_pass", "scgi_pass", "memcached_pass"}

// handler returns the directive that produces the response in a scope, or nil. Only if and limit_except inherit it.
func handler(s *scope) *directive {
	for _, d := range s.block {
		if slices.Contains(passDirectives, d.name) || d.name == "stub_status" || d.name == "empty_gif" {
			return d
		}
	}
	if s.conditional {
		return handler(s.outer)
	}
	return nil
}

// content returns the rules for the phases after the rewrite: limits, access and the response.
func (t *translator) content(s state) proxymodel.Rules {
	if t.exhausted() {
		return proxymodel.Close(t.statementOf(s), proxymodel.ErrTooComplex)
	}
	pass := handler(s.scope)
	texts := pass.arg(0) + " " + t.accessValues(s)
	if pass != nil {
		texts += " " + t.headerValues(s, pass) + values(s.scope, "add_header", 1) + cookieValues(s.scope)
	}
	return t.bind(texts, s, func(s state) proxymodel.Rules {
		l := t.newLeaf(s)
		access := l.access()
		l.used["try_files"] = true
		files := own(s.scope.block, "try_files")
		if pass != nil && files == nil && (pass.name == "proxy_pass" || pass.name == "grpc_pass") {
			other := map[string]string{"proxy_pass": "grpc_", "grpc_pass": "proxy_"}[pass.name]
			return access.apply(l.finish(l.pass(pass), other))
		}
		return access.apply(l.finish(l.files(pass, files), slices.Concat(upstreamOnly, responseDirectives, []string{"mirror"})...))
	})
}

// files returns the rules for a request that nginx does not pass on over HTTP, or only if a file is missing.
func (l *leaf) files(pass, tryFiles *directive) proxymodel.Rules {
	root := l.scope.all("root", "alias")
	if name := tryFiles.arg(len(tryFiles.arguments()) - 1); pass == nil && strings.HasPrefix(name, "@") {
		for _, named := range locations(l.server.scope) {
			if s := l.state; named.path == name && s.hops < maxHops {
				tryFiles.st.Done("")
				if root != nil {
					tryFiles.st.Approximate("no file is looked up, so the servers also get the requests for files")
				}
				s.hops, s.internal = s.hops+1, true
				return l.enter(choice{location: named}, s)
			}
		}
	}
	switch by := cmp.Or(pass, tryFiles); {
	case by != nil && by.name == "stub_status":
		l.used[by.name] = true
		l.fail(by, errors.New("use drover top, or /metrics of the distributor"))
	case by != nil:
		l.used[by.name] = true
		l.fail(by, proxymodel.ErrWebServer)
	case root != nil:
		l.fail(root[0], proxymodel.ErrWebServer)
	case l.causes == nil:
		l.site.AddCaveat("requests that nginx would serve from its built-in root directory, such as its welcome page, get 404")
	}
	if l.causes != nil && strings.HasPrefix(l.blockOf(l.state).arg(len(l.blockOf(l.state).args)-1), "/.well-known/acme-challenge") {
		l.causes[0].Err = fmt.Errorf("%w, so certificates are no longer renewed; use acme: in the https listener", proxymodel.ErrWebServer)
	}
	return l.respond(l.state, nil, proxymodel.Answer{Status: 404})
}
