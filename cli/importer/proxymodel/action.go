package proxymodel

import (
	"errors"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Action is what a route does with a request. Rules share actions, so change only copies.
type Action struct {
	Settings
	Causes []Cause // why the action is 501
	From   *Section
	remark string     // a comment above the route
	draft  *Settings  // of a closed action: what it would be without its causes; may be nil
	guard  bool       // a refusal that Resolve has added; any policy may apply to it
	By     *Statement // the directive that selects the pool, redirect or answer; nil for a default of the old proxy
}

// Settings are the keys of a route other than its conditions. Exactly one of Pool, Redirect and Answer is set.
type Settings struct {
	Policy
	Request, Response []Header
	Rewrite           Path
	StripPrefix       string        `yaml:"strip_prefix"`
	AddPrefix         string        `yaml:"add_prefix"`
	KeepLocation      bool          // rewrite_location: false
	RewriteLocation   []Replacement `yaml:"rewrite_location,one"`
	RewriteCookiePath []Replacement `yaml:"rewrite_cookie_path,one"`
	CookieFlags       []CookieFlags `yaml:"cookie_flags,one"`
	Mirror            string        `yaml:"mirror"`
	Timeout           time.Duration `yaml:"timeout"`
	Timeouts          RouteTimeouts `yaml:"timeouts"`

	Pool     string
	Redirect *Redirect
	Answer   *Answer
}

// Policy has the keys that routes and listeners share.
type Policy struct {
	BasicAuth   *BasicAuth   `yaml:"basic_auth"`
	ForwardAuth *ForwardAuth `yaml:"forward_auth"`
	RateLimit   *RateLimit   `yaml:"rate_limit"`
	MaxBodySize string       `yaml:"max_body_size"`
	Compression *Compression `yaml:"compression"`
	ErrorPages  Fields       `yaml:"error_pages"`
}

type (
	// Redirect is a redirect with the placeholders of a distributor's file.
	Redirect struct {
		Location string `yaml:"location,short"`
		Status   int    `yaml:"status"`
	}
	// Answer is a fixed response.
	Answer struct {
		Status      int    `yaml:"status,short"`
		Body        string `yaml:"body"`
		ContentType string `yaml:"content_type"`
	}
	// RouteTimeouts replace the timeouts of the file.
	RouteTimeouts struct {
		Client time.Duration `yaml:"client"`
		Tunnel time.Duration `yaml:"tunnel"`
	}
	// Replacement replaces a prefix in a response header field.
	Replacement struct {
		From string `yaml:"from"`
		To   string `yaml:"to"`
	}
	// BasicAuth requires a user name and a password.
	BasicAuth struct {
		UsersFile string   `yaml:"users_file"`
		Users     []string `yaml:"users"`
		Realm     string   `yaml:"realm"`
	}
	// ForwardAuth requires the approval of an authentication service.
	ForwardAuth struct {
		Pool        string   `yaml:"pool"`
		URI         string   `yaml:"uri"`
		CopyHeaders []string `yaml:"copy_headers"`
		CopyCookies bool     `yaml:"copy_cookies"`
		SignIn      string   `yaml:"sign_in"`
	}
	// RateLimit limits the requests of each client.
	RateLimit struct {
		Rate  string `yaml:"rate"`
		Burst int    `yaml:"burst"`
		Key   string `yaml:"by"` // "": the client
		Name  string `yaml:"name"`
		By    *Statement
	}
	// Compression selects the responses that are compressed.
	Compression struct {
		Algorithms []string `yaml:"algorithms"`
		Types      []string `yaml:"types"`
		MinSize    *int     `yaml:"min_size"`
	}
)

// restricts reports whether the action refuses requests, or requires authentication for them.
func (a *Action) restricts() bool { return a.BasicAuth != nil || a.ForwardAuth != nil || a.Refuses() }

func (a *Action) needsWebServer() bool {
	return slices.ContainsFunc(a.Causes, func(c Cause) bool { return errors.Is(c.Err, ErrWebServer) })
}

// pools returns the names of all pools that the action uses, and "".
func (a *Action) pools() []string {
	if a.ForwardAuth != nil {
		return []string{a.Pool, a.Mirror, a.ForwardAuth.Pool}
	}
	return []string{a.Pool, a.Mirror}
}

// ErrWebServer is the reason for requests that only a web server can serve.
var ErrWebServer = errors.New("a distributor serves no files and speaks no FastCGI")

// errTwoPolicies is the reason for requests that must pass two authentications or rate limits.
var errTwoPolicies = errors.New("a route has one list of users, one authentication service and one rate limit, and this request needs two")

// Require returns the rules with the authentication and the rate limit of a policy, in addition to their own.
func (r Rules) Require(p Policy, by *Statement) Rules {
	if p.BasicAuth == nil && p.ForwardAuth == nil && p.RateLimit == nil {
		return r
	}
	return r.Map(func(a *Action) {
		a.draft = a.draft.withCopies(p.ForwardAuth)
		if !(a.BasicAuth.within(p.BasicAuth) || require(&a.BasicAuth, p.BasicAuth)) ||
			!require(&a.ForwardAuth, p.ForwardAuth) || !require(&a.RateLimit, p.RateLimit) {
			*a = *Close(by, errTwoPolicies)[0].Action
		}
	})
}

// within reports whether all users of b are users of other.
func (b *BasicAuth) within(other *BasicAuth) bool {
	return b != nil && other != nil && b.UsersFile == other.UsersFile &&
		!slices.ContainsFunc(b.Users, func(u string) bool { return !slices.Contains(other.Users, u) })
}

func require[T any](have **T, want *T) (ok bool) {
	if *have == nil {
		*have = want
	}
	return want == nil || reflect.DeepEqual(*have, want)
}

// Realm returns a realm without the characters that a distributor rejects.
func Realm(text string) string {
	text = strings.Map(func(c rune) rune {
		if c < ' ' || c > '~' || c == '"' || c == '\\' {
			return '?'
		}
		return c
	}, text)
	return text[:min(len(text), 200)]
}

// Gzip returns the compression of content types. It skips those that are compressed already, as a distributor does.
func Gzip(types []string, minSize int, by *Statement) *Compression {
	c := &Compression{Algorithms: []string{"gzip"}, MinSize: &minSize}
	for _, t := range types {
		if compressed.MatchString(t) {
			by.Differs("types that are compressed already are not compressed again")
		} else if !slices.Contains(c.Types, t) {
			c.Types = append(c.Types, t)
		}
	}
	return c
}

var compressed = regexp.MustCompile(`^(image/(jpeg|png|gif|webp|avif|x-icon|vnd\.microsoft\.icon|heic|\*)|video/|audio/|font/woff|` +
	`application/(zip|gzip|x-gzip|x-7z|x-rar|font-woff))`)

// PageExists reports whether the file of an error page exists, and records the outcome. A distributor does not start without it.
func PageExists(file string, by *Statement) bool {
	if st, err := os.Stat(file); err != nil || !st.Mode().IsRegular() {
		by.Omit(file + " does not exist on this host, so clients get the distributor's own error response")
		return false
	}
	by.Done("")
	return true
}

// Operations on header fields.
const (
	OpSet          = "set"
	OpAdd          = "add"
	OpAddOnSuccess = "add_on_success"
	OpRemove       = "remove"
)

// Header is a change of header fields.
type Header struct {
	Op          string
	Name, Value string // the value has the placeholders of a distributor's file
}

// Matches reports whether the change applies to a field. The name of a removal may have asterisks.
func (h Header) Matches(field string) bool {
	if h.Op != OpRemove || !strings.Contains(h.Name, "*") {
		return strings.EqualFold(h.Name, field)
	}
	return matchRegexp("(?i)^"+strings.ReplaceAll(regexp.QuoteMeta(h.Name), `\*`, ".*")+"$", field)
}

// Apply returns a list of changes followed by more, without the changes that these overwrite.
func Apply(list []Header, more ...Header) []Header {
	for _, h := range more {
		list = slices.Clone(list)
		if h.Op == OpSet || h.Op == OpRemove {
			list = slices.DeleteFunc(list, func(old Header) bool { return h.Matches(old.Name) })
		}
		list = append(list, h)
	}
	return list
}

// IsFraming reports whether a field controls the connection or the length of a message, which only the distributor does.
func IsFraming(name string) bool {
	return slices.Contains([]string{
		"connection", "upgrade", "keep-alive", "te", "transfer-encoding", "content-length", "expect", "trailer", "proxy-connection",
	}, strings.ToLower(name))
}

// IsForwarded reports whether a field describes the client. A distributor accepts such fields only from trusted proxies.
func IsForwarded(name string) bool {
	name = strings.ToLower(name)
	return strings.HasPrefix(name, "x-forwarded-") || name == "x-real-ip" || name == "forwarded"
}

// ErrForwarded is the reason for conditions on such fields.
var ErrForwarded = errors.New("a distributor accepts this field only from the proxies in forwarded_from of the listener")

// ErrBraces is the reason for a text that a distributor would read as a placeholder.
var ErrBraces = errors.New("a distributor would read the text in braces as a placeholder")

var placeholder = regexp.MustCompile(`\{([a-z_]+|header\.[^}]+)\}`)

// HasPlaceholder reports whether a distributor replaces a part of a header value or location.
func HasPlaceholder(text string) bool { return placeholder.MatchString(text) }
