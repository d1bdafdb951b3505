package distconf

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/drover-lb/drover/internal/conf"
)

// Sticky has the attributes of the cookie for sticky sessions. The zero value has the defaults.
type Sticky struct {
	// SameSite is Lax, Strict, None, or "unset" to omit the attribute. "": None if the cookie is Secure, so that it survives the cross-site
	// POST of a single sign-on; otherwise it is omitted, because browsers reject None without Secure.
	SameSite string
	// AlwaysSecure and NeverSecure override the default, which sets Secure for clients that use HTTPS.
	AlwaysSecure, NeverSecure bool
	Scripts                   bool          // omit HttpOnly
	Path, Domain              string        // "": / and none
	MaxAge                    time.Duration // 0: until the browser closes
	// DrainTimeout is how long a server keeps its sessions after its weight has become 0.
	DrainTimeout time.Duration
}

// AppendAttributes appends the attributes, each preceded by a semicolon. https is true if the client uses HTTPS.
func (s *Sticky) AppendAttributes(b []byte, https bool) []byte {
	secure := s.AlwaysSecure || https && !s.NeverSecure
	b = append(append(b, "; Path="...), cmp.Or(s.Path, "/")...)
	if s.Domain != "" {
		b = append(append(b, "; Domain="...), s.Domain...)
	}
	if s.MaxAge > 0 {
		b = strconv.AppendInt(append(b, "; Max-Age="...), int64(s.MaxAge/time.Second), 10)
	}
	if !s.Scripts {
		b = append(b, "; HttpOnly"...)
	}
	switch site := cmp.Or(s.SameSite, "None"); {
	case site == "unset", site == "None" && !secure:
	default:
		b = append(append(b, "; SameSite="...), site...)
	}
	if secure {
		b = append(b, "; Secure"...)
	}
	return b
}

// maxCookieAge is the longest lifetime that browsers accept.
const maxCookieAge = 400 * 24 * time.Hour

func stickyAttributes(r *conf.Reader, w *rawSticky, cookie string) Sticky {
	s := Sticky{
		SameSite: sameSite(r, w.SameSite),
		Scripts:  !r.Bool(w.HTTPOnly, "http_only", true),
		Path:     strings.Clone(w.Path.Text),
		Domain:   strings.ToLower(strings.TrimPrefix(w.Domain.Text, ".")),
		MaxAge:   r.WholeSeconds(w.MaxAge, "max_age", time.Second, maxCookieAge, 0),
	}
	if d := r.Duration(w.DrainTimeout, "drain_timeout", 0, 24*time.Hour, 0); cookie != "" {
		s.DrainTimeout = min(d, cmp.Or(s.MaxAge, d)) // cookies are not renewed
	}
	s.AlwaysSecure = strings.HasPrefix(cookie, "__Secure-") || strings.HasPrefix(cookie, "__Host-") // browsers reject them otherwise
	if w.Secure.Set {
		s.AlwaysSecure = r.Bool(w.Secure, "secure", true)
		s.NeverSecure = !s.AlwaysSecure
	}
	if s.NeverSecure && s.SameSite == "None" {
		r.Errorf(w.SameSite.Pos, "same_site", "none cannot be combined with secure: false, because browsers reject such cookies")
	}
	if w.Path.Set {
		cookiePath(r, w.Path, "path")
	}
	if w.Domain.Set && !hostName(s.Domain) {
		r.Errorf(w.Domain.Pos, "domain", "%q is not a domain such as example.com", w.Domain.Text)
	}
	if strings.HasPrefix(cookie, "__Host-") && (s.Domain != "" || cmp.Or(s.Path, "/") != "/" || s.NeverSecure) {
		r.Errorf(w.Cookie.Pos, "cookie", "browsers reject a __Host- cookie with domain, path or secure: false")
	}
	return s
}

// sameSite reads the key same_site. It returns the value of the attribute, "unset", or "" if the key is not set.
func sameSite(r *conf.Reader, v conf.Value) string {
	values := map[string]string{"lax": "Lax", "strict": "Strict", "none": "None", "unset": "unset"}
	return values[conf.OneOf(r, v, "same_site", "", "lax", "strict", "none", "unset")]
}

// cookiePath reports an error unless v is valid as the Path attribute of a cookie.
func cookiePath(r *conf.Reader, v conf.Value, field string) {
	if !strings.HasPrefix(v.Text, "/") || !visible(v.Text) || strings.Contains(v.Text, ";") {
		r.Errorf(v.Pos, field, "%q must begin with a slash and be at most %d printable ASCII characters without spaces and semicolons",
			v.Text, maxText)
	}
}

// visible reports whether s has at most maxText printable ASCII characters, without spaces.
func visible(s string) bool {
	return len(s) <= maxText && !strings.ContainsFunc(s, func(c rune) bool { return c <= ' ' || c > '~' })
}
