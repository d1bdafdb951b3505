package resolve

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"
)

const (
	// queryTimeout limits one query with all attempts that /etc/resolv.conf specifies.
	queryTimeout = 10 * time.Second
	// familyGrace is how long the response for one address family waits for the other, if that could change its meaning.
	familyGrace = 300 * time.Millisecond
)

// known are the addresses of a name.
type known struct {
	source string // the absolute name that has them, after the search list was applied; "" for /etc/hosts
	v4, v6 []netip.Addr
}

func (k known) addresses() []netip.Addr { return slices.Concat(k.v4, k.v6) }

// response is the result of a query for one address family.
type response struct {
	addresses []netip.Addr // sorted; empty if err is not nil
	ttl       time.Duration
	err       error
	gone      bool // NXDOMAIN: the name has no records of any type
}

// negative reports whether the server has confirmed that there are no addresses.
func (r *response) negative() bool {
	e, ok := errors.AsType[*net.DNSError](r.err)
	return ok && e.IsNotFound
}

// client is the access to the sources of names.
type client struct {
	hosts      func(ctx context.Context, host string) []netip.Addr
	candidates func(host string) []string // absolute names, in the order of the search list
	query      func(ctx context.Context, network, name string) response
}

// system returns a client that uses /etc/hosts and /etc/resolv.conf. If server is not empty, it replaces the name servers.
func system(server string) client {
	return client{
		hosts: func(ctx context.Context, host string) []netip.Addr {
			noDNS := func(context.Context, string, string) (net.Conn, error) { return nil, errors.ErrUnsupported }
			list, _ := (&net.Resolver{PreferGo: true, Dial: noDNS}).LookupNetIP(ctx, "ip", host)
			return tidy(list)
		},
		candidates: func(host string) []string {
			c, err := dns.ClientConfigFromFile("/etc/resolv.conf")
			if err != nil {
				return []string{dns.Fqdn(host)}
			}
			c.Search = slices.DeleteFunc(c.Search, func(domain string) bool { return domain == "." })
			return c.NameList(host)
		},
		query: func(ctx context.Context, network, name string) (r response) {
			ctx, cancel := context.WithTimeout(ctx, queryTimeout)
			defer cancel()
			t := &ttls{server: server, least: defaultTTL}
			list, err := (&net.Resolver{PreferGo: true, Dial: t.dial}).LookupNetIP(ctx, network, name)
			r.addresses, r.err = tidy(list), err
			r.ttl, r.gone = t.get()
			return r
		},
	}
}

func tidy(list []netip.Addr) []netip.Addr {
	for i, a := range list {
		list[i] = a.Unmap().WithZone("")
	}
	slices.SortFunc(list, netip.Addr.Compare)
	return slices.Compact(list)
}

// lookup resolves a host name whose addresses were before. It calls report as soon as it has addresses, and again if a later response
// changes them; calls do not overlap. If it never calls report, it returns an error, and whether that means that the name does not exist.
func (c *client) lookup(ctx context.Context, host string, before known, report func(known, time.Duration)) (missing bool, err error) {
	if list := c.hosts(ctx, strings.TrimSuffix(host, ".")); len(list) > 0 {
		v6 := slices.DeleteFunc(slices.Clone(list), netip.Addr.Is4)
		report(known{v4: list[:len(list)-len(v6)], v6: v6}, defaultTTL)
		return false, nil
	}
	candidates := c.candidates(host)
	var mu sync.Mutex
	best := len(candidates)
	resolve := func(i int) (missing bool, err error) {
		k := known{source: candidates[i]}
		if k.source == before.source {
			k = before
		}
		return c.resolve(ctx, k, func(k known, ttl time.Duration) {
			mu.Lock()
			defer mu.Unlock()
			if i <= best {
				best = i
				report(k, ttl)
			}
		})
	}
	// The known source is queried at once, so that earlier search domains cannot delay it.
	source := slices.Index(candidates, before.source)
	early := make(chan struct{})
	var sourceMissing bool
	var sourceErr error
	if source >= 0 {
		defer func() { <-early }()
		go func() {
			defer close(early)
			sourceMissing, sourceErr = resolve(source)
		}()
	}
	return search(len(candidates), source, func(i int) (bool, error) {
		if i == source {
			<-early
			return sourceMissing, sourceErr
		}
		return resolve(i)
	})
}

// search resolves n candidates in order until one has addresses. It skips a candidate that fails, unless that is the source of the known
// addresses: the same name in a later search domain is another server.
func search(n, source int, resolve func(i int) (missing bool, err error)) (bool, error) {
	var notFound, failed error
	for i := range n {
		switch missing, err := resolve(i); {
		case err == nil:
			return false, nil
		case missing:
			notFound = err
		case i == source:
			return false, err
		default:
			failed = cmp.Or(failed, err)
		}
	}
	return failed == nil || source >= 0, cmp.Or(failed, notFound)
}

// resolve queries both address families of k.source. A family whose query fails keeps its addresses in k.
func (c *client) resolve(ctx context.Context, k known, report func(known, time.Duration)) (missing bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	query := func(network string) <-chan response {
		out := make(chan response, 1)
		name := k.source
		go func() { out <- c.query(ctx, network, name) }()
		return out
	}
	before, pending4, pending6 := k, query("ip4"), query("ip6")
	v4, v6 := response{err: context.DeadlineExceeded}, response{err: context.DeadlineExceeded}
	var grace <-chan time.Time
	for pending4 != nil || pending6 != nil {
		select {
		case v4 = <-pending4:
			pending4 = nil
			if v4.gone && len(before.v6) == 0 {
				grace = time.After(familyGrace)
			}
		case v6 = <-pending6:
			pending6 = nil
			if pending4 != nil { // IPv4 is preferred
				grace = time.After(familyGrace)
				continue
			}
		case <-grace:
			if v4.gone && pending6 != nil {
				return true, v4.err
			}
		}
		if v4.err == nil || v6.err == nil {
			k.v4, k.v6 = v4.replace(k.v4), v6.replace(k.v6)
			report(k, ttlOf(&v4, &v6))
		}
	}
	return verdict(before, &v4, &v6)
}

// replace returns the addresses of a family after the response.
func (r *response) replace(before []netip.Addr) []netip.Addr {
	if r.err == nil || r.negative() {
		return r.addresses
	}
	return before
}

// ttlOf returns the TTL of the preferred addresses. One of the responses has addresses.
func ttlOf(v4, v6 *response) time.Duration {
	switch {
	case v4.err == nil:
		return v4.ttl
	case v4.negative():
		return v6.ttl
	}
	return min(v6.ttl, retryInterval)
}

// verdict returns an error if neither response has addresses. The name is missing if that is confirmed for all families that it had.
func verdict(before known, v4, v6 *response) (missing bool, err error) {
	switch {
	case v4.err == nil || v6.err == nil:
		return false, nil
	case !v4.negative():
		return v6.negative() && len(before.v4) == 0 && len(before.v6) > 0, v4.err
	case !v6.negative():
		return len(before.v6) == 0 && len(before.v4) > 0, v6.err
	}
	return true, v4.err
}

// Lookup resolves a name once with /etc/hosts and /etc/resolv.conf, like other programs on this host. It returns IPv6 addresses only if it
// finds no IPv4 addresses.
func Lookup(ctx context.Context, host string) ([]netip.Addr, time.Duration, error) {
	return lookupAt(ctx, host, "")
}

// lookupAt is like Lookup, but queries the given DNS server. If server is empty, it uses /etc/resolv.conf.
func lookupAt(ctx context.Context, host, server string) (found []netip.Addr, ttl time.Duration, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c := system(server)
	_, err = c.lookup(ctx, strings.ToLower(host), known{}, func(k known, d time.Duration) {
		if found, ttl = k.v4, d; len(found) == 0 {
			found = k.v6
		}
		cancel()
	})
	return found, ttl, err
}
