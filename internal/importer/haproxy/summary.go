package haproxy

import (
	"regexp"
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/importer/site"
)

// visibleWords limits how many words of a line appear in comments and in the report. Lines that are not listed show only their keyword.
var visibleWords = site.NewKeywords(map[string]string{
	"global defaults frontend backend listen userlist resolvers peers cache program mailers ring http-errors log-forward bind server " +
		"server-template default-server mode balance timeout:* errorfile retries default_backend use_backend use-server acl stick " +
		"stick-table nameserver hold compression cookie monitor monitor-uri redirect http-request http-response http-after-response " +
		"tcp-request tcp-response ssl-default-* maxconn log source retry-on filter no .if .elif": "all",
	"stats http-check tcp-check user group setenv presetenv option:*": "two",
})

// visibleActions are those whose arguments are not secrets.
var visibleActions = site.NewKeywords(map[string]string{
	"allow accept deny reject tarpit silent-drop auth return redirect set-path replace-path replace-uri track-sc* use-service cache-*": "",
})

// secretBefore matches the words that may be followed by a secret, or contain one.
var secretBefore = regexp.MustCompile(`^(req\.|res\.)?(f?hdr|s?cook|url|query|pathq|base|var|str\(|body|payload|set-var)|` +
	`^(string|lf-string|set-cookie|agent-send|location|set-query|set-uri|cookie)$|://.*@`)

// summary returns the line for comments and the report, without the words that could be passwords.
func (l *line) summary() string {
	out := slices.Clone(l.words[:min(l.visible(), len(l.words))])
	for i, w := range out {
		isName := i == 0 || i == 1 && !ruleKeywords.Has(l.word(0)) || i == 1 && l.word(0) == "use_backend"
		if !isName && secretBefore.MatchString(w) && !strings.Contains(strings.ToLower(w), "(host)") {
			if out = out[:i+1]; strings.Contains(w, "@") || strings.HasPrefix(w, "str") && strings.Contains(w, "(") {
				out = out[:i]
			}
			break
		}
	}
	if len(out) < len(l.words) {
		out = append(out, "…")
	}
	return strings.Join(out, " ")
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
