package proxy

import (
	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// errorPage returns the error page for a status, or nil. intercepted is true for responses from a server.
func (x *exchange) errorPage(status int, intercepted bool) *distconf.ErrorPage {
	if status < 400 || x.grpc {
		return nil
	}
	if x.route != nil && x.route.ErrorPages != nil {
		own := x.route.ErrorPages
		if page := pageOf(own, status, intercepted); page != nil || len(own.Pages) == 0 {
			return page
		}
	}
	return pageOf(x.listener.ErrorPages, status, intercepted)
}

func pageOf(p *distconf.ErrorPages, status int, intercepted bool) *distconf.ErrorPage {
	if p == nil || intercepted && !p.Intercept {
		return nil
	}
	if page := p.Pages[status]; page != nil {
		return page
	}
	return p.Pages[status/100]
}

// useErrorPage replaces the content of r with its error page, and reports whether there is one. The header fields of the page override
// the fields of r, and the rules of the listener and the route.
func (x *exchange) useErrorPage(r *ownResponse, intercepted bool) bool {
	page := x.errorPage(r.status, intercepted)
	if page == nil {
		return false
	}
	for i, lines := range x.changes.lines {
		x.changes.lines[i] = appendLinesExcept(nil, lines, page.Names)
	}
	r.fields = append(appendLinesExcept(nil, r.fields, page.Names), page.Fields...)
	r.contentType, r.content = "", *x.site.files.pages[page.File].value.Load()
	return true
}

// explains lists the header fields of a server's error response that clients need to handle the error.
var explains = []string{"WWW-Authenticate", "Proxy-Authenticate", "Allow", "Retry-After"}

// intercept replaces the error response of a server with an error page, and reports whether there is one.
func (x *exchange) intercept(from *message.Response) bool {
	if x.errorPage(from.Status, true) == nil {
		return false
	}
	r := ownResponse{status: from.Status, fields: x.appendSession(nil, new(message.Header))}
	for _, name := range explains {
		r.fields = appendCopies(r.fields, &from.Header, name, name)
	}
	x.useErrorPage(&r, true)
	x.trip.complete()
	x.reply(&r)
	return true
}
