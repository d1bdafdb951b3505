package haproxy

import (
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

var (
	requestRate  = regexp.MustCompile(`^(?:sc(\d?)|src)_http_req_rate(?:\((\w*)[^)]*\))? (?:-m int )?(gt|ge) (\d{1,9})$`)
	connections  = regexp.MustCompile(`^(?:sc(\d?)|src)_conn_cur(?:\((\w*)[^)]*\))? (?:-m int )?(gt|ge) (\d{1,9})$`)
	bodySize     = regexp.MustCompile(`^(?:req\.body_(?:size|len)|(?:req\.)?hdr_val\((?i:content-length)\)) (gt|ge) (\d{1,15})$`)
	randomTerm   = regexp.MustCompile(`^rand\(([1-9]\d{0,9})\) (lt|le|gt|ge) (\d{1,10})$`)
	trackedField = regexp.MustCompile(`^(?:req\.)?f?hdr\(([\w-]+)\)$`)
	ratePeriod   = regexp.MustCompile(`http_req_rate\((\w+)\)`)
)

// refuses reports whether the action rejects a request or connection.
func (r *rule) refuses() bool {
	status, _ := strconv.Atoi(r.after("status"))
	returnsError := r.verb == "return" && status >= 400
	return r.err == nil && (returnsError || slices.Contains([]string{"deny", "reject", "tarpit", "silent-drop"}, r.verb))
}

// findCriterion returns the match of an expression in a term of a conjunction, and the condition without that term.
func findCriterion(e *regexp.Regexp, c condition, s state) (m []string, others condition) {
	if c.unless || len(c.anyOf) != 1 {
		return nil, c
	}
	for i, x := range c.anyOf[0] {
		if lines := s.definitions(x); len(lines) == 1 && !x.negated && lines[0].err == nil {
			if m = e.FindStringSubmatch(strings.Join(lines[0].from(2), " ")); m != nil {
				lines[0].st.Done("")
				return m, condition{anyOf: [][]term{slices.Delete(slices.Clone(c.anyOf[0]), i, i+1)}}
			}
		}
	}
	return nil, c
}

// allowed returns the largest number for which the comparison at the end of a match does not hold.
func allowed(m []string) int {
	n, _ := strconv.Atoi(m[len(m)-1])
	if m[len(m)-2] == "ge" {
		n--
	}
	return n
}

// limit translates a rule that rejects requests above a rate or size. It returns the step for the requests that meet its other conditions.
func (r *rule) limit(c condition, s state) (_ step, others condition, ok bool) {
	if !r.refuses() || !r.http || s.inResponse {
		return nil, c, false
	}
	if m, others := findCriterion(bodySize, c, s); m != nil && allowed(m) > 0 {
		r.noteStatus("413")
		return func(s state) proxymodel.Rules {
			if have, err := strconv.Atoi(s.limits.MaxBodySize); err != nil || allowed(m) < have {
				s.limits.MaxBodySize = strconv.Itoa(allowed(m))
			}
			return r.next(s)
		}, others, true
	}
	m, others := findCriterion(requestRate, c, s)
	if m == nil || allowed(m) < 1 {
		return nil, c, false
	}
	table, field := r.trackedTable(s.proxy, m)
	period := periodOf(table)
	if period <= 0 || period > time.Hour*time.Duration(allowed(m)) {
		return nil, c, false
	}
	r.noteStatus("429")
	r.st.Approximate("approximated by a token bucket of the same size, which counts the requests that meet the other conditions")
	return func(s state) proxymodel.Rules {
		if s.limits.RateLimit != nil {
			return proxymodel.Close(r.st, errors.New("a route has one rate limit"))
		}
		if added, original := s.field(field); field != "" && (added != nil || !original) {
			return proxymodel.Close(r.st, errors.New("a rate limit counts by the field that the client has sent, but an earlier rule changes it"))
		}
		s.limits.RateLimit = &proxymodel.RateLimit{Rate: perUnit(allowed(m), period), Burst: allowed(m), By: r.st}
		if field != "" {
			s.limits.RateLimit.Key, s.limits.RateLimit.Name = "header", field
			r.st.Approximate("requests without the field are limited by client, and the limit applies after authentication")
		}
		return r.next(s)
	}, others, true
}

func (r *rule) noteStatus(status string) {
	if r.after("deny_status") != status && r.after("status") != status {
		r.st.Approximate("clients get " + status)
	}
	if len(r.args) > 2 {
		r.st.Approximate("the response has the distributor's own body and fields")
	}
}

// trackedTable returns the section whose stick table a counter such as sc0 reads, if it counts by the client's address or by a
// header field. It also returns the name of that field.
func (t *translator) trackedTable(p *section, m []string) (_ *section, field string) {
	counter, name := m[1], ""
	if strings.HasPrefix(m[0], "src_") {
		name = m[2]
	} else {
		if counter == "" {
			counter = m[2]
		}
		lines := slices.Concat(t.front.inherited(), p.inherited())
		i := slices.IndexFunc(lines, func(l *line) bool { return slices.Contains(l.words, "track-sc"+counter) })
		if i < 0 {
			return nil, ""
		}
		key := lines[i].after("track-sc" + counter)
		if f := trackedField.FindStringSubmatch(key); f != nil && !proxymodel.IsForwarded(f[1]) {
			field = f[1]
		} else if key != "src" {
			return nil, ""
		}
		name = lines[i].after("table")
	}
	if i := slices.IndexFunc(t.all, func(s *section) bool { return s.name == name && s.last("stick-table") != nil }); name != "" && i >= 0 {
		return t.all[i], field
	}
	return p, field
}

func periodOf(table *section) time.Duration {
	if period := ratePeriod.FindStringSubmatch(strings.Join(table.last("stick-table").from(0), " ")); period != nil {
		d, _ := parseDuration(period[1])
		return d
	}
	return 0
}

// perUnit returns n requests in a period as a rate per second, minute or hour. It rounds down.
func perUnit(n int, period time.Duration) string {
	for _, u := range []string{"s", "m"} {
		if total := int64(n) * timeUnits[u].Microseconds(); total%period.Microseconds() == 0 {
			return strconv.FormatInt(total/period.Microseconds(), 10) + "/" + u
		}
	}
	return strconv.FormatInt(int64(n)*time.Hour.Microseconds()/period.Microseconds(), 10) + "/h"
}

// connectionLimit returns how many connections a client may have to the frontend, or 0, and marks the rules that it replaces.
func (t *translator) connectionLimit() (limit int) {
	for _, l := range slices.Concat(t.front.inherited("tcp-request"), t.front.inherited("http-request")) {
		words, c, err := splitRule(l.words)
		r := rule{translator: t, line: l}
		r.parse(words)
		m, others := findCriterion(connections, c, state{proxy: t.front})
		if err != nil || !r.refuses() || m == nil || len(others.anyOf[0]) > 0 || allowed(m) < 1 {
			continue
		}
		if table, field := t.trackedTable(t.front, m); table == nil || field != "" {
			continue
		}
		l.st.Approximate("the limit applies to all clients of the listener, and requests above it get 429")
		if t.limits[l] = true; limit == 0 || allowed(m) < limit {
			limit = allowed(m)
		}
	}
	return limit
}

// setTimeout translates set-timeout with a constant.
func (r *rule) setTimeout(s state) proxymodel.Rules {
	value := &line{words: []string{r.arg(1)}, st: r.st}
	switch _, err := parseDuration(r.arg(1)); {
	case err != nil || r.arg(0) != "server" && r.arg(0) != "tunnel":
		r.st.Omit("only constant timeouts of servers and tunnels are translated")
	case r.arg(0) == "server":
		s.timeouts.server = value
	default:
		s.timeouts.tunnel = value
	}
	return r.next(s)
}
