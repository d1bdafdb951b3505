package haproxy

import (
	"slices"
	"strings"

	"golang.org/x/crypto/bcrypt"

	"github.com/drover-lb/drover/distributor/passwords"
	"github.com/drover-lb/drover/internal/importer/site"
)

// askedUsers is the key of a condition that holds for authenticated users. Its name is their list for basic_auth.
const askedUsers = "http_auth"

// authentication translates "http-request auth", whose condition contains the users who are accepted. rest returns the rules for what follows.
func (t *translator) authentication(l *line, st state, rest func(state) site.Rules) site.Rules {
	t.asking = true
	words, cond, why := t.condition(l.words)
	t.asking = false
	when, users := site.False, ""
	for _, all := range cond {
		var others []site.Literal
		found := false
		for _, c := range all {
			switch {
			case c.Key != askedUsers:
				others = append(others, c)
			case c.Not && (users == "" || users == c.Name):
				found, users = true, c.Name
			default:
				why = "several lists of users"
			}
		}
		if !found && why == "" {
			why = "the condition has no users: write unless { http_auth(LIST) }"
		}
		when = append(when, others)
	}
	if t.budget--; t.budget < 0 && why == "" {
		why = "there are too many combinations for routes"
	}
	if why != "" { // closed, as nothing would check the passwords
		l.st.Missing(why + "; requests get 501")
		return site.Rules{{By: l.st, Answer: 501, Response: st.own, From: st.from}}
	}
	l.st.Done("")
	if len(cond) == 0 {
		return rest(st)
	}
	realm := t.proxy.name
	if i := slices.Index(words, "realm"); i > 0 && i+1 < len(words) {
		realm = strings.Join(words[i+1:], " ")
	}
	key := basicAuth(users, realm)
	asked := st
	asked.users = users
	inner := slices.Clone(rest(asked))
	for i := range inner {
		r := &inner[i]
		switch at := slices.IndexFunc(r.Keys, func(p site.Pair) bool { return p.Key == key.Key }); {
		case at < 0:
			r.Keys = append([]site.Pair{key}, r.Keys...)
		case r.Keys[at] != key:
			l.st.Missing("a route has one list of users; requests get 501")
			*r = site.Rule{When: r.When, Not: r.Not, By: l.st, Answer: 501, Response: st.own, From: r.From}
		}
	}
	if slices.ContainsFunc(when, func(all []site.Literal) bool { return len(all) == 0 }) {
		return inner
	}
	return site.Choose(when, inner, rest(st))
}

// basicAuth returns the key of a route that asks for a user in a list.
func basicAuth(users, realm string) site.Pair {
	return site.Pair{Key: "basic_auth", Value: site.Mapping(site.Pair{Key: "users", Value: users}, site.Pair{Key: "realm", Value: site.Quote(realm)})}
}

// accepted returns the condition that a request is from a user of a list, or from a member of one of the groups.
func (t *translator) accepted(list string, groups []string) (site.Expr, string) {
	var section *section
	for _, s := range t.all {
		if s.kind == "userlist" && s.name == list {
			section = s
		}
	}
	if section == nil {
		return nil, "unknown userlist " + list
	}
	members := map[string]bool{}
	for _, l := range section.all("group") {
		if i := slices.Index(l.words, "users"); i > 0 && slices.Contains(groups, l.word(1)) {
			for _, u := range strings.Split(l.word(i+1), ",") {
				members[u] = true
			}
		}
	}
	var out []string
	for _, l := range section.all("user") {
		i := slices.Index(l.words, "groups")
		if i > 0 && slices.ContainsFunc(strings.Split(l.word(i+1), ","), func(g string) bool { return slices.Contains(groups, g) }) {
			members[l.word(1)] = true
		}
		if len(groups) > 0 && !members[l.word(1)] {
			continue
		}
		var user, why string
		switch l.word(2) {
		case "password":
			user = l.word(1) + ":" + l.word(3)
			if _, err := passwords.Parse([]byte(user)); err != nil {
				why = "the distributor does not accept this hash: create another one with htpasswd -nB " + l.word(1)
			}
		case "insecure-password":
			user, why = t.hashed(l.word(1), l.word(3))
		default:
			continue // a user without a password cannot log in
		}
		if why != "" {
			l.st.Missing(why)
			continue
		}
		l.st.Done("")
		out = append(out, user)
	}
	if out == nil {
		return nil, "no user of " + list + " has a usable password"
	}
	users := quotedList(out)
	if !t.asking {
		if users == t.users {
			return site.True, ""
		}
		return nil, "users are accepted by http-request auth"
	}
	return site.If(site.Atom{Key: askedUsers, Name: users, Values: []site.Value{{Match: site.Present}}}), ""
}

// hashed returns a user with the hash of a password that the configuration contains as plain text.
func (t *translator) hashed(name, password string) (user, why string) {
	user = name + ":" + password
	if h := t.hashes[user]; h != "" {
		return h, ""
	}
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.DefaultCost)
	if err != nil {
		return "", err.Error()
	}
	if t.hashes == nil {
		t.hashes = map[string]string{}
	}
	t.hashes[user] = name + ":" + string(hash)
	return t.hashes[user], ""
}
