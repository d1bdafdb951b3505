package nginx

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// errorPages translates error_page. It also returns the directives that have no page.
func (l *leaf) errorPages() (pages proxymodel.Fields, omitted []*directive) {
	for _, d := range l.takeAll("error_page") {
		codes := errorStatuses(d)
		if l.scope.last("auth_request") != nil { // see signIn
			codes = slices.DeleteFunc(codes, func(code string) bool { return code == "401" })
		}
		if len(codes) == 0 {
			continue
		}
		file := l.pageFile(d.args[len(d.args)-1])
		if file == "" || strings.HasPrefix(d.args[len(d.args)-2], "=") {
			d.st.Omit("error pages must be files and keep the status, so clients get the error itself")
			omitted = append(omitted, d)
			continue
		}
		if !proxymodel.PageExists(file, d.st) {
			omitted = append(omitted, d)
			continue
		}
		for _, code := range codes {
			status, _ := strconv.Atoi(code)
			if status < 400 {
				d.st.Omit("only errors have pages")
				omitted = append(omitted, d)
			} else if !slices.ContainsFunc(pages, func(f proxymodel.Field) bool { return f.Name == code }) {
				pages = append(pages, proxymodel.Field{Name: code, Value: file})
			}
		}
	}
	return pages, omitted
}

// errorStatuses returns the statuses to which an error_page directive applies.
func errorStatuses(d *directive) []string {
	codes := slices.Clone(d.args[:max(len(d.args)-1, 0)])
	return slices.DeleteFunc(codes, func(code string) bool { return strings.HasPrefix(code, "=") })
}

// interceptErrors sets the error pages of a request that is passed on.
func (l *leaf) interceptErrors(a *proxymodel.Action, prefix string) {
	pages, omitted := l.errorPages()
	if a.ErrorPages = pages; l.take(prefix+"intercept_errors").arg(0) != "on" {
		return
	}
	for _, d := range omitted {
		l.fail(d, errors.New("clients would get the error responses of servers that nginx replaces"))
	}
	if pages != nil {
		a.ErrorPages = append(pages, proxymodel.Field{Name: "intercept", Value: true})
	}
}

// pageFile returns the file that nginx sends for a path, or "".
func (l *leaf) pageFile(uri string) string {
	if !strings.HasPrefix(uri, "/") || strings.ContainsAny(uri, "$?") {
		return ""
	}
	s := l.server.scope
	at := l.find(uri)
	if at != nil {
		s = at.scope
	}
	root := s.all("root", "alias")
	switch {
	case handler(s) != nil || s.of != nil && (own(s.block, "return") != nil || own(s.block, "rewrite") != nil):
		return ""
	case root == nil:
		return l.absolute("html" + uri)
	case strings.Contains(root[0].arg(0), "$"), root[0].name == "alias" && (at == nil || at.isRegexp() || own(s.block, "alias") == nil):
		return ""
	case root[0].name == "alias":
		return l.absolute(root[0].arg(0) + strings.TrimPrefix(uri, at.path))
	}
	return l.absolute(strings.TrimSuffix(root[0].arg(0), "/") + uri)
}
