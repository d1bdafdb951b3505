package haproxy

import (
	"errors"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// stickRules translates the rules of a stick table. Only a table of cookies becomes a sticky cookie, because other clients may keep none.
func (t *translator) stickRules(r *reader, p *proxymodel.Pool) {
	var hash proxymodel.Hash
	var hashed []*line
	for _, l := range r.takeAll("stick") {
		switch x, _ := parseSample(l.word(2)); {
		case !slices.Contains([]string{"src", "cook", "res.cook", "hdr", "res.hdr", "urlp", "url_param", "payload_lv"}, x.fetch):
			r.fail(l, errors.New("the table might keep all clients on one server; use backup servers for that"))
		case t.http && strings.HasSuffix(x.fetch, "cook"):
			l.st.Approximate(proxymodel.OwnCookie)
			if p.Sticky == nil {
				p.Sticky = &proxymodel.Sticky{Enabled: true}
			}
		default:
			own := t.stickHash(x)
			if hashed != nil && !strings.EqualFold(own.Name, hash.Name) {
				own = proxymodel.Hash{By: "client"}
			}
			hash, hashed = own, append(hashed, l)
		}
	}
	for _, l := range hashed {
		p.Balance, p.Hash = "", hash
		if hash.By == "client" {
			l.st.Approximate(proxymodel.HashesClient)
		} else {
			l.st.Approximate("a hash of the field selects the server, so a key moves if its server leaves or returns")
		}
	}
}

// stickHash returns the hash that keeps the sessions of a sample. A value that a server assigns is not in the request that selects it.
func (t *translator) stickHash(x sample) proxymodel.Hash {
	wholeField := x.fetch == "hdr" && len(x.converters) == 0 && !strings.Contains(x.arg, ",")
	if t.http && wholeField && x.arg != "" {
		return proxymodel.Hash{By: "header", Name: x.arg}
	}
	return proxymodel.Hash{By: "client"}
}
