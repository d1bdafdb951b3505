package distconf

import (
	"net"
	"net/netip"
	"strings"
	"time"

	"github.com/drover-lb/drover/internal/conf"
)

// DNSUpdate configures how the TXT records for dns-01 challenges are published: by dynamic updates (RFC 2136), or by a program.
type DNSUpdate struct {
	Server    string // host and port of the primary name server; "" if Command is set
	KeyName   string // name of the TSIG key
	KeyFile   string // file with its secret
	Algorithm string // of the key, such as hmac-sha256
	Command   []string
	Delay     time.Duration // between the publication and the validation, for secondary name servers
}

type rawDNSUpdate struct {
	Server    conf.Value `yaml:"server"`
	KeyName   conf.Value `yaml:"key_name"`
	KeyFile   conf.Value `yaml:"key_file"`
	Algorithm conf.Value `yaml:"algorithm"`
	Command   conf.List  `yaml:"command"`
	Delay     conf.Value `yaml:"delay"`
}

// acmeDNS reads the settings for dns-01 challenges. They imply challenge: dns-01.
func (rd *reader) acmeDNS(r *conf.Reader, raw *rawACME, a *ACME) {
	chosen := len(a.Challenges) > 0 && a.Challenges[0] == DNS01
	switch {
	case !raw.DNS.Set && chosen:
		r.Errorf(raw.Challenge.Pos, "challenge", "dns-01 requires dns, with a server or a command")
	case raw.DNS.Set && a.Challenges != nil && !chosen:
		r.Errorf(raw.DNS.Pos, "dns", "requires challenge: dns-01, not %s", raw.Challenge.Text)
	}
	if !raw.DNS.Set {
		return
	}
	r, w := r.In("dns"), &raw.DNS.V
	d := &DNSUpdate{Delay: r.Duration(w.Delay, "delay", 0, 3*time.Minute, 30*time.Second)}
	a.Challenges, a.DNS = []Challenge{DNS01}, d
	switch {
	case w.Server.Set == (len(w.Command) > 0):
		r.Errorf(raw.DNS.Pos, "", "must have exactly one of server and command")
	case w.Server.Set:
		d.Server = nameServer(r, w.Server)
		d.Algorithm = conf.OneOf(r, w.Algorithm, "algorithm", "hmac-sha256", "hmac-sha256", "hmac-sha384", "hmac-sha512")
		if r.Required(w.KeyName, "key_name", raw.DNS.Pos) && r.Required(w.KeyFile, "key_file", raw.DNS.Pos) {
			d.KeyName, d.KeyFile = strings.ToLower(strings.TrimSuffix(w.KeyName.Text, ".")), rd.path(w.KeyFile)
			if !hostName(d.KeyName) {
				r.Errorf(w.KeyName.Pos, "key_name", "%q is not the name of a TSIG key, such as acme-key", w.KeyName.Text)
			}
		}
	case w.KeyName.Set || w.KeyFile.Set || w.Algorithm.Set:
		r.Errorf(raw.DNS.Pos, "", "key_name, key_file and algorithm require server, not command")
	case rd.shared:
		// Otherwise any operator of the cluster could run programs that read the private keys.
		r.Errorf(w.Command[0].Pos, "command", "is not allowed in the specification of a cluster: use server, or list the listeners in the "+
			"file of each distributor")
	case r.Program(w.Command, "command"):
		if d.Command = w.Command.Texts(); !strings.HasPrefix(d.Command[0], "/") {
			r.Errorf(w.Command[0].Pos, "command", "%q is not an absolute path", d.Command[0])
		}
	}
}

// nameServer reads an address or host name with an optional port, and returns it with a port.
func nameServer(r *conf.Reader, v conf.Value) string {
	host, port := splitPort(v)
	r.Int(port, "server", 1, 65535, 0)
	if _, err := netip.ParseAddr(host.Text); err != nil && !isHostName(strings.ToLower(strings.TrimSuffix(host.Text, "."))) {
		r.Errorf(v.Pos, "server", "%q is neither an IPv4 or IPv6 address nor a host name", host.Text)
	}
	return net.JoinHostPort(host.Text, r.String(port, "53"))
}
