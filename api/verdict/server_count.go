package verdict

import (
	"fmt"

	"github.com/drover-lb/drover/api"
)

// serverCount counts each real server once, by name, as the summary of a verdict does.
type serverCount map[string]struct{ serves, failed bool }

func (c *serverCount) add(svc *api.Service) {
	if *c == nil {
		*c = make(serverCount, len(svc.Servers))
	}
	for i := range svc.Servers {
		d := &svc.Servers[i]
		name := d.Name
		if name == "" { // like the summary, which merges no servers without a name
			name = fmt.Sprint("#", len(*c))
		}
		x, condition := (*c)[name], api.ConditionOf(d)
		x.serves = x.serves || condition == api.Serving
		x.failed = x.failed || condition.Faulty()
		(*c)[name] = x
	}
}

// in counts the servers that serve in some service, and have failed in none.
func (c serverCount) in() (n int) {
	for _, x := range c {
		if x.serves && !x.failed {
			n++
		}
	}
	return n
}
