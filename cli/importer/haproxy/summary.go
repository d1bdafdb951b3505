package haproxy

import (
	"regexp"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// visibleWords limits how many words of a line appear in comments and in the report. Lines that are not listed show only their keyword.
var visibleWords = proxymodel.NewKeywords(map[string]string{
	"global defaults frontend backend listen userlist resolvers peers cache program mailers ring http-errors log-forward bind server " +
		"server-template default-server mode balance timeout:* errorfile retries default_backend use_backend use-server acl stick " +
		"stick-table nameserver hold compression cookie monitor monitor-uri redirect http-request http-response http-after-response " +
		"tcp-request tcp-response ssl-default-* maxconn log source retry-on filter no .if .elif": "all",
	"stats http-check tcp-check user group setenv presetenv option:*": "two",
})

// visibleActions are those whose arguments are not secrets.
var visibleActions = proxymodel.NewKeywords(map[string]string{
	"allow accept deny reject tarpit silent-drop auth return redirect set-path replace-path replace-uri track-sc* use-service cache-*": "",
})

// secretBefore matches the words that may be followed by a secret, or contain one.
var secretBefore = regexp.MustCompile(`^(req\.|res\.)?(f?hdr|s?cook|url|query|pathq|base|var|str\(|body|payload|set-var)|` +
	`^(string|lf-string|set-cookie|agent-send|location|set-query|set-uri|cookie)$|^set-proxy-v2-tlv`)

// publicSample matches the samples that are compared with addresses, names, paths or numbers. Any other may be compared with a secret.
var publicSample = regexp.MustCompile(`^(?:src|dst|sc\d?_|path(?:_\w+)?(?:,|$)|method|ssl_fc(?:_sni\w*)?(?:,|$)|ssl_c_(?:used|verify)|` +
	`(?:req[._])?(?:ssl_(?:sni|hello_type)|len|ver|body_size|f?hdr\w*\((?i:host)\))|` +
	`always_|nbsrv|srv_|be_|fe_|rand|status|http_auth(?:_group)?\()`)

// converterArguments matches the converters of a sample from the first one that has arguments, which may be keys.
var converterArguments = regexp.MustCompile(`,\w+\(.*`)

// summary returns the line for comments and the report, without the words that could be passwords.
func (l *line) summary() string {
	out := slices.Clone(l.words[:min(l.visible(), len(l.words))])
	for i, w := range out {
		if shown, last := l.visiblePart(i); last {
			if out = out[:i]; shown != "" {
				out = append(out, shown)
			}
			if shown != w {
				return strings.Join(out, " ") + " …"
			}
			break
		}
	}
	if len(out) < len(l.words) {
		out = append(out, "…")
	}
	return strings.Join(out, " ")
}

// visiblePart returns what may be shown of a word, and whether the words after it must be hidden.
func (l *line) visiblePart(i int) (shown string, last bool) {
	w := l.word(i)
	isName := i == 0 || i == 1 && !ruleKeywords.Has(l.word(0)) || i == 1 && l.word(0) == "use_backend"
	isSample := i == 2 && l.word(0) == "acl" || i > 0 && l.word(i-1) == "{"
	switch shown = converterArguments.ReplaceAllString(w, ""); {
	case isName:
		return w, false
	case strings.HasPrefix(w, "str("):
		return "", true
	case isSample:
		return shown, shown != w || !publicSample.MatchString(w)
	}
	return w, secretBefore.MatchString(w) && !strings.Contains(strings.ToLower(w), "(host)")
}

// visible returns how many words at the beginning of the line may be shown.
func (l *line) visible() int {
	switch kind, _ := visibleWords.Lookup(l.keyword()); {
	case kind == "two":
		return 2
	case kind == "":
		return 1
	case strings.HasSuffix(l.word(1), "-header") || l.word(1) == "replace-value":
		return 3
	case strings.HasPrefix(l.word(0), "http-") && !visibleActions.Has(l.word(1)):
		return 2
	case strings.HasPrefix(l.word(0), "tcp-") && !visibleActions.Has(l.word(2)):
		return 3
	}
	return len(l.words)
}
