package nginx

import (
	"regexp"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// public lists the directives whose arguments are not secrets, apart from the user information in URLs.
var public = proxymodel.NewKeywords(map[string]string{
	"location server upstream listen server_name include allow deny root alias index try_files error_page limit_* auth_basic* " +
		"auth_request auth_request_set ssl_* satisfy real_ip_* set_real_ip_from resolver proxy_redirect proxy_cookie_* proxy_cache* " +
		"proxy_next_upstream proxy_read_timeout proxy_send_timeout proxy_connect_timeout client_* keepalive_timeout send_timeout " +
		"proxy_timeout map geo split_clients mirror expires gzip* proxy_pass grpc_pass fastcgi_pass uwsgi_pass scgi_pass rewrite": "",
})

// private lists the directives that match a prefix in public or harmless, but whose arguments may be secrets.
var private = proxymodel.NewKeywords(map[string]string{"env secure_link* ssl_conf_command proxy_cache_key proxy_cache_bypass": ""})

// summary returns the directive for comments and the report, without the arguments that could be passwords.
func (d *directive) summary() string {
	args := d.args
	keep := 0
	switch {
	case private.Has(d.name):
	case public.Has(d.name), harmless.Has(d.name) && len(args) == 1:
		keep = len(args)
	case d.name == "set", d.name == "return", strings.HasSuffix(d.name, "_header"), d.name == "if":
		keep = 1
	}
	words := []string{d.name}
	for i, a := range args {
		if i >= keep && a != "on" && a != "off" && !onlyVariables.MatchString(a) {
			return strings.Join(words, " ") + " …"
		}
		if before, _, inline := strings.Cut(a, "data:"); inline { // a key, which has spaces
			a = before + "data:…"
		}
		words = append(words, a)
	}
	return strings.Join(words, " ")
}

// onlyVariables matches an argument without literal text: variables, or an operator.
var onlyVariables = regexp.MustCompile(`^\(?(\$[a-z_]+|!?[=~]\*?|!?-[a-z])*\)?$`)
