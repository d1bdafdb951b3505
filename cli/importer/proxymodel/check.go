package proxymodel

import (
	"errors"
	"fmt"
	"regexp"
	"slices"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// The distributor's parser is the only authority on what it accepts. Each pool, listener and route is checked on its own, in a file
// whose other parts are valid.

type testFile struct {
	Listeners []listener `yaml:"listeners"`
	Pools     []*Pool    `yaml:"pools"`
	Routes    []route    `yaml:"routes"`
}

var testListener = listener{Addresses: []string{"0.0.0.0"}, Port: 80}

func testPool(name string) *Pool {
	return &Pool{Name: name, PoolSettings: PoolSettings{Servers: []Server{{Address: "192.0.2.1:80"}}}}
}

// quoted matches the values in a message of the parser, which may be secrets.
var quoted = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)

func (f testFile) parse() (*distconf.File, error) {
	var text string
	for _, p := range Pairs(f) {
		text += p.Key + ": " + p.Value + "\n"
	}
	if f.Pools == nil {
		text += "pools: []\n"
	}
	file, err := distconf.Parse("", []byte(text))
	if list := conf.Errors(nil); errors.As(err, &list) && len(list) > 0 {
		return nil, fmt.Errorf("a distributor rejects the translation: %s", quoted.ReplaceAllString(list[0].Place+": "+list[0].Message, "…"))
	} else if err != nil {
		return nil, errors.New("a distributor cannot read the translation")
	}
	return file, nil
}

func checkPool(p *Pool) error {
	if len(p.Servers) == 0 {
		return errors.New("the pool has no real server")
	}
	_, err := testFile{[]listener{testListener}, []*Pool{p}, []route{{Pool: p.Name}}}.parse()
	return err
}

func checkListener(l *Listener) error {
	own := listener{Addresses: l.Addresses, Port: l.Port, Protocol: l.Protocol, ListenerSettings: l.ListenerSettings}
	_, err := testFile{[]listener{own}, []*Pool{testPool("a")}, []route{{Pool: "a"}}}.parse()
	return err
}

// checkRule returns the rule as a distributor reads it.
func checkRule(r Rule) (distconf.Route, error) {
	f := testFile{Listeners: []listener{testListener}, Routes: []route{r.route()}}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(r.pools()))) {
		if name != "" {
			f.Pools = append(f.Pools, testPool(name))
		}
	}
	file, err := f.parse()
	if err != nil {
		return distconf.Route{}, err
	}
	return file.Routes[len(file.Routes)-1], nil // a closure precedes a rule that does not fit the test listener
}

// CheckHeader returns why a distributor rejects a change of the fields of requests or responses.
func CheckHeader(h Header, request bool) error {
	s := Settings{Pool: "a", Response: []Header{h}}
	if request {
		s.Request, s.Response = s.Response, nil
	}
	_, err := checkRule(Rule{Action: &Action{Settings: s}})
	return err
}

// accepted returns a rule that a distributor accepts, with its parsed form. It drops only settings that protect nothing; otherwise it
// closes the rule, and drops the conditions that are rejected, so that it closes more.
func accepted(r Rule) (Rule, distconf.Route) {
	parsed, err := checkRule(r)
	if err == nil {
		return r, parsed
	}
	for _, optional := range []struct {
		name string
		drop func(*Action)
	}{
		{"compression", func(a *Action) { a.Compression = nil }},
		{"error pages", func(a *Action) { a.ErrorPages = nil }},
	} {
		plain := Rules{r}.Map(optional.drop)[0]
		if parsed, again := checkRule(plain); again == nil {
			r.By.Approximate("the route has no " + optional.name + ": " + err.Error())
			return plain, parsed
		}
	}
	closed := Close(r.By, err)[0]
	closed.From = r.From
	rejected := func(a Atom) bool {
		_, err := checkRule(Rule{When: []Atom{a}, Action: closed.Action})
		return err != nil
	}
	closed.When, closed.Not = slices.DeleteFunc(slices.Clone(r.When), rejected), slices.DeleteFunc(slices.Clone(r.Not), rejected)
	if parsed, err = checkRule(closed); err != nil {
		closed.Not = nil
		parsed, _ = checkRule(closed)
	}
	return closed, parsed
}
