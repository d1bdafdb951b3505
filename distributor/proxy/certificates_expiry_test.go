package proxy

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/testutil/certtest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestSeverityOfExpiries(t *testing.T) {
	issue := func(name string, hoursLeft time.Duration) *tls.Certificate { // for 24 hours
		end := time.Now().Add(hoursLeft * time.Hour)
		return new(certtest.New(t, &x509.Certificate{Subject: pkix.Name{CommonName: name}, DNSNames: []string{name}, IsCA: true,
			BasicConstraintsValid: true, NotBefore: end.Add(-24 * time.Hour), NotAfter: end}, nil))
	}
	file := func(list ...*tls.Certificate) string {
		var text []byte
		for _, c := range list {
			cert, _ := certtest.PEM(c)
			text = append(text, cert...)
		}
		return filetest.Temp(t, "cert.pem", string(text))
	}
	pair := func(list ...*tls.Certificate) string {
		_, key := certtest.PEM(list[0])
		return "cert: " + file(list...) + ", key: " + filetest.Temp(t, "key.pem", string(key))
	}
	www, oldCA, newCA := issue("www.a.test", 8), issue("ca", -1), issue("ca", 20)
	good, other := pair(www), "}, {"+pair(issue("old.a.test", -1))
	for name, row := range map[string]struct{ listener, auth, pool, client, want string }{
		"good":            {listener: good},
		"soon":            {listener: pair(issue("www.a.test", 5)), want: "expires degraded"},
		"only one":        {listener: pair(issue("www.a.test", -1)), want: "expired critical"},
		"not requested":   {listener: good + other, client: "www.a.test", want: "expired degraded"},
		"requested":       {listener: good + other, client: "old.a.test", want: "expired critical"},
		"superseded":      {listener: pair(issue("*.a.test", 8)) + other, client: "old.a.test", want: "expired notice"},
		"chain":           {listener: pair(www, oldCA), want: "expired degraded"},
		"cross-signed":    {listener: pair(www, oldCA, newCA)},
		"client CA":       {listener: good, auth: ", client_auth: {ca: " + file(oldCA) + "}", want: "expired critical"},
		"bundle":          {listener: good, auth: ", client_auth: {ca: " + file(oldCA, newCA, oldCA) + "}"},
		"CA of a pool":    {listener: good, pool: ", ca: " + file(oldCA), want: "expired critical expired notice"},
		"client of pools": {listener: good, pool: ", " + pair(oldCA), want: "expired degraded expired notice"},
	} {
		f, err := distconf.Parse("f.yaml", fmt.Appendf(nil, `listeners: [{address: 127.0.0.1, port: 443, protocol: https, certificates: [{%s}]%s}]
pools:
  - {name: app, protocol: https, real_servers: ["127.0.0.1:1"], tls: {server_name: app%s}}
  - {name: unused, protocol: https, real_servers: ["127.0.0.1:1"], tls: {server_name: app%[3]s}}
routes: [{pool: app}]`, row.listener, row.auth, row.pool))
		if err != nil {
			t.Fatal(err)
		}
		site, err := newSiteTLS(f, newTicketKeys(), newIssued(), nil)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = site.served[0].of(&tls.ClientHelloInfo{ServerName: row.client})
		var got []string
		for _, p := range site.expiries(f, time.Now()) {
			got = append(got, strings.TrimPrefix(p.Code, "certificate_"), string(p.Severity))
		}
		if strings.Join(got, " ") != row.want {
			t.Errorf("%s: got %v, want %s", name, got, row.want)
		}
	}
}
