package acme

import (
	"context"
	"encoding/base64"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/drover-lb/drover/internal/certfile"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/host/program"
)

const (
	// dnsTimeout limits one change of a record, by an update or by a program.
	dnsTimeout = time.Minute
	// recordTTL is the TTL of challenge records, and signatureFudge the permitted clock difference of TSIG, in seconds.
	recordTTL, signatureFudge = 60, 300
)

// recordOf returns the absolute name of the TXT record for a name, which may be a wildcard (RFC 8555, section 8.4).
func recordOf(name string) string { return "_acme-challenge." + strings.TrimPrefix(name, "*.") + "." }

// changeRecord adds a TXT record, or removes it. Other values of the record stay, because a name and its wildcard share it.
func changeRecord(ctx context.Context, d *distconf.DNSUpdate, record, value string, add bool) error {
	ctx, cancel := context.WithTimeoutCause(ctx, dnsTimeout, fmt.Errorf("not finished after %s", dnsTimeout))
	defer cancel()
	if len(d.Command) == 0 {
		if err := updateZone(ctx, d, record, value, add); err != nil {
			return fmt.Errorf("name server %s: %w", d.Server, err)
		}
		return nil
	}
	action := map[bool]string{true: "present", false: "cleanup"}[add]
	c := program.New(ctx, nil, nil, append(d.Command[:len(d.Command):len(d.Command)], action, record, value)...)
	err := c.Run()
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	case c.Words() != "":
		err = fmt.Errorf("%w: %s", err, c.Words())
	}
	return fmt.Errorf("%s %s: %w", d.Command[0], action, err)
}

// bindSecret finds the secret in the output of tsig-keygen.
var bindSecret = regexp.MustCompile(`secret\s+"([^"]*)"`)

func readTSIG(path string) (string, error) {
	b, err := certfile.ReadPEM(path) // in any encoding
	if err != nil {
		return "", err
	}
	secret := strings.TrimSpace(string(b))
	if found := bindSecret.FindStringSubmatch(secret); found != nil {
		secret = found[1]
	}
	if raw, err := base64.StdEncoding.DecodeString(secret); err != nil || len(raw) == 0 {
		return "", fmt.Errorf("%s must contain a secret in base64, or the output of tsig-keygen", path)
	}
	return secret, nil
}

// updateZone sends a dynamic update (RFC 2136) that is signed with TSIG (RFC 8945).
func updateZone(ctx context.Context, d *distconf.DNSUpdate, record, value string, add bool) error {
	secret, err := readTSIG(d.KeyFile)
	if err != nil {
		return err
	}
	key := dns.Fqdn(d.KeyName)
	client := &dns.Client{Net: "tcp", Timeout: requestTimeout / 3, TsigSecret: map[string]string{key: secret}}
	exchange := func(m *dns.Msg) (*dns.Msg, error) { // queries are signed, too, because the key may select a view
		reply, _, err := client.ExchangeContext(ctx, m.SetTsig(key, dns.Fqdn(d.Algorithm), signatureFudge, time.Now().Unix()), d.Server)
		if reply != nil && reply.Rcode == dns.RcodeNotAuth {
			err = fmt.Errorf("the key %s was rejected: compare its name, secret and algorithm, and the clocks", d.KeyName)
		}
		if err == nil && reply.IsTsig() == nil { // the library only verifies a signature that is there (RFC 8945, section 5.4)
			err = fmt.Errorf("its reply (%s) is not signed with the key %s", dns.RcodeToString[reply.Rcode], d.KeyName)
		}
		return reply, err
	}
	zone, record, err := findZone(record, exchange)
	if err != nil {
		return err
	}
	update := new(dns.Msg).SetUpdate(zone)
	header := dns.RR_Header{Name: record, Rrtype: dns.TypeTXT, Class: dns.ClassINET, Ttl: recordTTL}
	txt := []dns.RR{&dns.TXT{Hdr: header, Txt: []string{value}}}
	if add {
		update.Insert(txt)
	} else {
		update.Remove(txt)
	}
	reply, err := exchange(update)
	if err == nil && reply.Rcode != dns.RcodeSuccess {
		err = fmt.Errorf("the update of %s was rejected with %s: allow the key %s to change it",
			record, dns.RcodeToString[reply.Rcode], d.KeyName)
	}
	return err
}

// findZone returns the zone of a record, and the record's canonical name: it may be an alias into a zone that allows updates.
func findZone(record string, exchange func(*dns.Msg) (*dns.Msg, error)) (zone, canonical string, err error) {
	reply, err := exchange(new(dns.Msg).SetQuestion(record, dns.TypeSOA))
	if err != nil {
		return "", "", err
	}
	if isAlias(reply) {
		// A wildcard matches the names below the record only if the record does not exist (RFC 4592). Adding it then hides the alias.
		below, err := exchange(new(dns.Msg).SetQuestion("_."+record, dns.TypeSOA))
		if err != nil {
			return "", "", err
		}
		if isAlias(below) {
			zone, err = enclosingZone(record, exchange)
			return zone, record, err
		}
	}
	for _, rr := range append(reply.Answer, reply.Ns...) {
		switch x := rr.(type) {
		case *dns.CNAME:
			record = x.Target
		case *dns.SOA:
			zone = x.Hdr.Name
		}
	}
	if zone == "" && len(reply.Answer) > 0 { // some servers do not follow an alias into another zone
		if reply, err = exchange(new(dns.Msg).SetQuestion(record, dns.TypeSOA)); err != nil {
			return "", "", err
		}
		for _, rr := range append(reply.Answer, reply.Ns...) {
			if rr.Header().Rrtype == dns.TypeSOA {
				zone = rr.Header().Name
			}
		}
	}
	if zone == "" {
		return "", "", fmt.Errorf("it has no zone for %s (%s)", record, dns.RcodeToString[reply.Rcode])
	}
	return zone, record, nil
}

func isAlias(reply *dns.Msg) bool {
	return len(reply.Answer) > 0 && reply.Answer[0].Header().Rrtype == dns.TypeCNAME
}

// enclosingZone returns the zone of the closest name above a record that is not an alias.
func enclosingZone(record string, exchange func(*dns.Msg) (*dns.Msg, error)) (string, error) {
	for _, start := range dns.Split(record)[1:] {
		reply, err := exchange(new(dns.Msg).SetQuestion(record[start:], dns.TypeSOA))
		if err != nil {
			return "", err
		}
		for _, rr := range append(reply.Answer, reply.Ns...) {
			if rr.Header().Rrtype == dns.TypeSOA && !isAlias(reply) {
				return rr.Header().Name, nil
			}
		}
	}
	return "", fmt.Errorf("it has no zone for %s", record)
}
