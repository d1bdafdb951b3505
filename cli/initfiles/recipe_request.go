package initfiles

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/internal/quoting"
	"github.com/drover-lb/drover/ipvs"
)

// httpPorts are the ports for which drover init assumes HTTP or HTTPS.
var httpPorts = []uint16{80, 443, 8000, 8080, 8443}

// httpTiming allows for the home page of a busy site, which can take longer than the default.
const httpTiming = "timeout: 3s"

// webRecipes are the services that drover init writes without a recipe. They have no section in the manual.
var webRecipes = []recipe{
	{section: "http", services: []recipeService{{keys: []string{inTurn}, check: "http", timing: httpTiming}}},
	{section: "https", services: []recipeService{{keys: []string{inTurn}, check: "tcp", timing: "interval: 1s"}}},
}

// RecipeNames returns the sorted names for [RecipeRequest].Recipe.
func RecipeNames() (names []string) {
	for _, r := range slices.Concat(webRecipes, recipes) {
		names = append(names, r.names()...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (r *recipe) names() []string { return strings.Split(r.section, "-and-") }

// RecipeRequest asks for the services that drover init would write for a protocol, to add them to a running cluster.
type RecipeRequest struct {
	Recipe  string
	Key     ipvs.Key // of the first service. With UDP, the TCP services of the recipe are omitted
	Name    string   // "" for the name of the recipe
	Pool    string   // "" for none
	Members int      // of Pool
	Writes  string   // "" or [WritesAll]
}

// Services returns the services of the recipe, and what the operator must know about their servers.
func (q *RecipeRequest) Services() (_ []spec.Service, advice string, err error) {
	r, err := q.find()
	if err != nil {
		return nil, "", err
	}
	c := Cluster{Port: q.Key.Port, Pool: q.Pool, Servers: make([]Node, q.Members), Writes: q.Writes}
	if len(r.ports) > 0 {
		c.Port = r.ports[0] // it identifies databases
	}
	switch {
	case q.Writes != "" && q.Writes != WritesAll:
		return nil, "", fmt.Errorf("--writes (%q) must be all: for one writer, omit --pool, and add that server with drover server add", q.Writes)
	case c.isDatabase() && q.Pool != "" && q.Writes == "":
		return nil, "", errors.New("every member of the pool would get writes: confirm that with --writes all, or omit --pool, and add " +
			"the writer with drover server add")
	case c.Port == redisPort && q.Writes == "" && q.Members != 1: // with an unknown number, it must not write to replicas
		c.Servers = make([]Node, cmp.Or(q.Members, 2))
		r.services[0] = redisPrimary(len(c.Servers))
	}
	members := []string{"real_servers: []"}
	if q.Pool != "" {
		members = []string{c.poolKey()}
	}
	if q.Members > 1 { // a single server could never be drained
		members = append(members, "min_servers: 1")
	}
	text := "vips: []\nservices:\n"
	for _, s := range r.services {
		if len(r.services) == 1 {
			s.suffix = ""
		}
		text += s.format(cmp.Or(q.Name, q.Recipe), quoting.YAML(q.Key.Addr.String()), q.Key.Port, members)
	}
	f, err := spec.ParseSpec("", []byte(text))
	if err != nil {
		return nil, "", edit.WithoutLines(err)
	}
	if len(r.ports) > 0 {
		advice = c.adviceFor(&r)
	}
	return f.Spec.Services, advice, nil
}

// find returns a copy of the recipe with the services for the requested protocol. Of several with its name, it prefers that for the port.
func (q *RecipeRequest) find() (recipe, error) {
	named := slices.DeleteFunc(slices.Concat(webRecipes, recipes), func(r recipe) bool { return !slices.Contains(r.names(), q.Recipe) })
	if len(named) == 0 {
		return recipe{}, fmt.Errorf("--recipe (%q) must be one of: %s", q.Recipe, strings.Join(RecipeNames(), ", "))
	}
	r := named[max(slices.IndexFunc(named, func(r recipe) bool { return slices.Contains(r.ports, q.Key.Port) }), 0)]
	isTCP := func(s recipeService) bool { return !slices.Contains(s.keys, udp) }
	option := "-u"
	if slices.ContainsFunc(r.services, isTCP) {
		option = "-t"
	}
	r.services = slices.Clone(r.services)
	if q.Key.Protocol == ipvs.UDP {
		r.services = slices.DeleteFunc(r.services, isTCP)
	}
	fits := q.Key.Protocol == ipvs.UDP || (q.Key.Protocol == ipvs.TCP && option == "-t")
	if !fits || len(r.services) == 0 {
		return recipe{}, fmt.Errorf("the recipe %s needs a service with %s ADDRESS:PORT", q.Recipe, option)
	}
	return r, nil
}
