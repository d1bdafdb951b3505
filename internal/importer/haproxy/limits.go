package haproxy

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/internal/importer/site"
)

var (
	requestRate = regexp.MustCompile(`^(?:sc(\d?)_http_req_rate|src_http_req_rate)(?:\((\w*)[^)]*\))? (?:-m int )?(gt|ge) (\d{1,9})$`)
	connections = regexp.MustCompile(`^(?:sc(\d?)_conn_cur|src_conn_cur)(?:\((\w*)[^)]*\))? (?:-m int )?(gt|ge) (\d{1,9})$`)
	bodySize    = regexp.MustCompile(`^(?:req\.body_(?:size|len)|(?:req\.)?hdr_val\(content-length\)) (gt|ge) (\d{1,15})$`)
	ratePeriod  = regexp.MustCompile(`http_req_rate\((\w+)\)`)
)

// refusals are the actions that reject a request or connection.
var refusals = []string{"deny", "reject", "tarpit", "silent-drop"}

// criteria returns the conditions of a line that must all hold, nil if there are alternatives. ACLs are replaced by their only criterion.
func (t *translator) criteria(s *section, l *line) (texts []string, words [][]string, acls []*line) {
	i := slices.Index(l.words, "if")
	if i < 0 {
		return nil, nil, nil
	}
	list := l.words[i+1:]
	for j := 0; j < len(list); j++ {
		text, one, acl := "", list[j:j+1], (*line)(nil)
		switch {
		case list[j] == "or" || list[j] == "||":
			return nil, nil, nil
		case list[j] == "!" && j+1 < len(list):
			return nil, nil, nil
		case list[j] == "{":
			end := slices.Index(list[j:], "}")
			if end < 0 {
				return nil, nil, nil
			}
			one = list[j : j+end+1]
			text = strings.Join(list[j+1:j+end], " ")
			j += end
		case !strings.HasPrefix(list[j], "!"):
			if found := s.all("acl", list[j]); len(found) == 1 {
				text, acl = strings.Join(found[0].words[2:], " "), found[0]
			}
		}
		texts, words, acls = append(texts, text), append(words, one), append(acls, acl)
	}
	return texts, words, acls
}

// accepts returns the largest number for which a comparison with gt or ge does not hold.
func accepts(operator, number string) int64 {
	n, _ := strconv.ParseInt(number, 10, 64)
	if operator == "ge" {
		n--
	}
	return n
}

// limit returns the key of a route that does the same as a line that rejects requests above a limit, with the other conditions of the line.
func (t *translator) limit(s *section, l *line) (key site.Pair, others []string, ok bool) {
	if l.word(0) != "http-request" || !slices.Contains(refusals, l.word(1)) {
		return key, nil, false
	}
	texts, words, acls := t.criteria(s, l)
	for i, text := range texts {
		if m := requestRate.FindStringSubmatch(text); m != nil {
			key = t.rateLimit(s, l, m)
		} else if m := bodySize.FindStringSubmatch(text); m != nil {
			if n := accepts(m[1], m[2]); n > 0 {
				key = site.Pair{Key: "max_body_size", Value: strconv.FormatInt(n, 10)}
				l.status("413")
			}
		}
		if key.Key == "" {
			continue
		}
		acls[i].done("")
		if rest := slices.Delete(words, i, i+1); len(rest) > 0 {
			others = append([]string{"if"}, slices.Concat(rest...)...)
		}
		return key, others, true
	}
	return key, nil, false
}

// status records whether a line rejects requests with the status of the distributor.
func (l *line) status(s string) {
	if i := slices.Index(l.words, "deny_status"); i > 0 && l.word(i+1) == s || slices.Contains(l.words, "status") && slices.Contains(l.words, s) {
		l.st.Done("")
	} else {
		l.st.Close("clients get " + s)
	}
}

// rateLimit returns the limit that a line enforces with a stick table.
func (t *translator) rateLimit(s *section, l *line, m []string) (key site.Pair) {
	table := t.countingTable(s, m)
	if table == nil {
		return key
	}
	period, why := duration(ratePeriod.FindStringSubmatch(strings.Join(table.words, " "))[1])
	n := int(accepts(m[3], m[4]))
	rate := perUnit(n, period)
	if why != "" || rate == "" || n <= 0 {
		return key
	}
	table.st.Done("")
	l.status("429")
	l.st.Close("the limit is a steady rate with a burst of as many requests")
	return site.Pair{Key: "rate_limit", Value: site.Mapping(site.Pair{Key: "rate", Value: rate}, site.Pair{Key: "burst", Value: strconv.Itoa(n)})}
}

// byAddress reports whether a counter such as sc0 or src counts by the addresses of clients, and returns the table that the counter names. m is a match of
// requestRate or connections.
func (t *translator) byAddress(s *section, m []string) (table string, ok bool) {
	number := m[1]
	if strings.HasPrefix(m[0], "src_") {
		return m[2], true
	}
	if number == "" {
		number = m[2]
	}
	for _, l := range s.lines {
		i := slices.Index(l.words, "track-sc"+number)
		if i < 0 {
			continue
		}
		if key := l.word(i + 1); key != "src" && !strings.HasPrefix(key, "src,ipmask") {
			return "", false
		}
		if slices.Contains(l.words, "if") || slices.Contains(l.words, "unless") {
			l.st.Close("all requests of a client count")
		}
		if j := slices.Index(l.words, "table"); j > 0 {
			table = l.word(j + 1)
		}
		ok = true
	}
	return table, ok
}

// countingTable returns the stick table that counts the requests of clients: of the section, or of one that is only a table.
func (t *translator) countingTable(s *section, m []string) *line {
	name, ok := t.byAddress(s, m)
	if !ok {
		return nil
	}
	for _, x := range append([]*section{s}, t.all...) {
		for _, l := range x.lines {
			if l.word(0) == "stick-table" && ratePeriod.MatchString(strings.Join(l.words, " ")) && (name == "" && x == s || name != "" && x.name == name) {
				return l
			}
		}
	}
	return nil
}

// perUnit converts n requests in a period to a rate per second, minute or hour. It returns "" if none of these is a whole number.
func perUnit(n int, period string) string {
	units := map[string]int{"ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000}
	number := strings.TrimRight(period, "msh")
	length, _ := strconv.Atoi(number)
	length *= units[period[len(number):]]
	for _, u := range []string{"s", "m", "h"} {
		if length > 0 && n*units[u]%length == 0 {
			return strconv.Itoa(n*units[u]/length) + "/" + u
		}
	}
	return ""
}

// connectionLimit returns how many connections a client may have to a frontend, 0 for any number.
func (t *translator) connectionLimit(s *section) (limit int) {
	exempt := false
	for _, l := range s.lines {
		exempt = exempt || l.word(1) == "allow" || l.word(2) == "accept"
		if l.word(0) != "http-request" && l.word(0) != "tcp-request" || !slices.ContainsFunc(refusals, func(w string) bool { return w == l.word(1) || w == l.word(2) }) {
			continue
		}
		texts, _, acls := t.criteria(s, l)
		if len(texts) != 1 {
			continue
		}
		m := connections.FindStringSubmatch(texts[0])
		if m == nil {
			continue
		}
		if _, ok := t.byAddress(s, m); !ok {
			continue
		}
		n := int(accepts(m[3], m[4]))
		if n <= 0 {
			continue
		}
		acls[0].done("")
		if t.proxyMode() == "tcp" {
			l.st.Done("")
		} else {
			l.status("429")
		}
		if exempt {
			l.st.Close("the limit also applies to clients that earlier lines accept")
		}
		l.limits = true
		if limit == 0 || n < limit {
			limit = n
		}
	}
	return limit
}
