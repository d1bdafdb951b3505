package haproxy

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/crypto/bcrypt"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
	"github.com/drover-lb/drover/distributor/passwords"
)

// usersKey identifies the users that http_auth or http_auth_group accepts: the name of the list, followed by the groups.
func usersKey(x sample, m matcher) string {
	key := x.arg
	for _, p := range m.patterns {
		if x.fetch == "http_auth_group" {
			key += " " + p.text
		}
	}
	return key
}

// undecidedUsers returns the key of users that a condition asks for, and that the state has not decided yet.
func undecidedUsers(c condition, s state) (key string, ok bool) {
	for _, x := range slices.Concat(c.anyOf...) {
		for _, l := range s.definitions(x) {
			fetched, _ := parseSample(l.word(2))
			var m matcher
			m.add(l.from(3), false)
			key = usersKey(fetched, m)
			plain := fetched.fetch == "http_auth" && len(m.patterns) == 0 || fetched.fetch == "http_auth_group" && len(m.patterns) > 0
			if _, decided := s.users[key]; plain && !decided && !strings.Contains(key, " -") && !s.inResponse {
				return key, true
			}
		}
	}
	return "", false
}

var errOptionalPassword = errors.New("a route can require a password, but cannot treat requests with and without one differently")

// byUsers evaluates a line whose condition asks for users twice: for requests with a valid password, and for the others. Where only
// the latter are refused, the result requires the password.
func (t *translator) byUsers(c condition, l *line, s state, evaluate step) (_ proxymodel.Rules, ok bool) {
	key, ok := undecidedUsers(c, s)
	if !ok || !t.http {
		return nil, false
	}
	assuming := func(valid bool) proxymodel.Rules {
		assumed := s
		assumed.users = with(s.users, key, valid)
		return evaluate(assumed)
	}
	users, err := t.users(key)
	if err != nil {
		return proxymodel.Combine(assuming(false), assuming(true), []proxymodel.Cause{{By: l.st, Err: err}}, sameAction), true
	}
	causes := []proxymodel.Cause{{By: l.st, Err: errOptionalPassword}}
	return proxymodel.Combine(assuming(false), assuming(true), causes, func(anonymous, known *proxymodel.Action) *proxymodel.Action {
		if anonymous.Same(known) || !anonymous.Refuses() {
			return sameAction(anonymous, known)
		}
		realm := s.proxy.name
		if i := slices.IndexFunc(anonymous.Response, func(h proxymodel.Header) bool { return h.Name == challengeField }); i >= 0 {
			realm = strings.TrimSuffix(strings.TrimPrefix(anonymous.Response[i].Value, `Basic realm="`), `"`)
		} else {
			l.st.Approximate("requests without a valid password get 401")
		}
		auth := proxymodel.Policy{BasicAuth: &proxymodel.BasicAuth{Users: users, Realm: proxymodel.Realm(realm)}}
		return proxymodel.Do(*known).Require(auth, l.st)[0].Action
	}), true
}

func sameAction(a, b *proxymodel.Action) *proxymodel.Action {
	if a.Same(b) {
		return a
	}
	return nil
}

const challengeField = "WWW-Authenticate"

// challenge translates http-request auth.
func (r *rule) challenge(s state, realm string) proxymodel.Rules {
	value := `Basic realm="` + proxymodel.Realm(cmp.Or(realm, s.proxy.name)) + `"`
	return r.respond(s, r.line, proxymodel.Answer{Status: 401}, proxymodel.Header{Op: proxymodel.OpSet, Name: challengeField, Value: value})
}

// users returns the users of a key as lines of an htpasswd file.
func (t *translator) users(key string) (out []string, err error) {
	name, rest, _ := strings.Cut(key, " ")
	groups := strings.Fields(rest)
	i := slices.IndexFunc(t.all, func(s *section) bool { return s.kind == "userlist" && s.name == name })
	if i < 0 {
		return nil, fmt.Errorf("the userlist %s is missing", name)
	}
	list := t.all[i]
	for _, l := range list.own("user") {
		member := len(groups) == 0 || slices.ContainsFunc(groups, func(g string) bool {
			return slices.Contains(strings.Split(l.after("groups"), ","), g) ||
				slices.Contains(strings.Split(list.last("group", g).after("users"), ","), l.word(1))
		})
		if !member {
			continue
		}
		if user, err := t.user(l); err != nil {
			l.st.Omit(err.Error() + "; the user cannot log in")
		} else {
			l.done()
			out = append(out, user)
		}
	}
	if out == nil {
		return nil, fmt.Errorf("no user of %s has a usable password", name)
	}
	return out, nil
}

func (t *translator) user(l *line) (string, error) {
	options := &line{words: l.from(2)}
	if l.err != nil {
		return "", l.err
	}
	if password := options.after("insecure-password"); password != "" {
		return t.hashed(l.word(1), password)
	}
	user := l.word(1) + ":" + options.after("password")
	if _, err := passwords.Parse([]byte(user)); err != nil {
		return "", errors.New("a distributor does not accept this hash; create another one with htpasswd -nB")
	}
	return user, nil
}

// hashed returns a user with the hash of a password that the configuration has as plain text.
func (t *translator) hashed(name, password string) (string, error) {
	key := name + ":" + password
	if t.hashes[key] == "" {
		hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.DefaultCost)
		if err != nil {
			return "", err
		}
		t.hashes[key] = name + ":" + string(hash)
	}
	return t.hashes[key], nil
}
