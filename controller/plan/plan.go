package plan

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/ipvs"
	"github.com/drover-lb/drover/ipvs/ipvsadm"
)

// Kind is the type of an [Op].
type Kind uint8

const (
	AddService Kind = iota + 1
	EditService
	DeleteService // including its remaining servers
	AddServer
	EditServer
	DeleteServer
)

var kinds = [...]struct{ word, option string }{
	AddService:    {"add-service", "-A"},
	EditService:   {"edit-service", "-E"},
	DeleteService: {"delete-service", "-D"},
	AddServer:     {"add-server", "-a"},
	EditServer:    {"edit-server", "-e"},
	DeleteServer:  {"delete-server", "-d"},
}

// String returns a keyword such as "add-server".
func (k Kind) String() string {
	if k == 0 || int(k) >= len(kinds) {
		return "Kind(" + strconv.Itoa(int(k)) + ")"
	}
	return kinds[k].word
}

// Op is one change of the kernel's table, and corresponds to one command of the kernel.
type Op struct {
	Kind    Kind
	Service ipvs.Service     // complete in AddService and EditService, otherwise only its Key
	Server  ipvs.Destination // complete in AddServer and EditServer, only its DestKey in DeleteServer

	// The previous values in an edit, for output; nil in all other ops. They point into the table that was passed to Diff.
	OldService *ipvs.Service
	OldServer  *ipvs.Destination
}

// String returns the op in the syntax of ipvsadm, such as "-e -t 192.0.2.10:80 -r 10.0.0.11:80 -g -w 2".
func (o Op) String() string { return string(o.append(nil)) }

func (o Op) append(b []byte) []byte {
	if o.Kind == 0 || int(o.Kind) >= len(kinds) {
		return append(b, o.Kind.String()...)
	}
	b = append(b, kinds[o.Kind].option...)
	b = append(b, ' ')
	b = ipvsadm.AppendKey(b, o.Service.Key)
	switch o.Kind {
	case AddService, EditService:
		b = append(b, ' ')
		b = ipvsadm.AppendService(b, &o.Service)
	case AddServer, EditServer:
		b = append(append(b, " -r "...), o.Server.DestKey.String()...)
		b = append(b, ' ')
		b = ipvsadm.AppendServer(b, &o.Server)
	case DeleteServer:
		b = append(append(b, " -r "...), o.Server.DestKey.String()...)
	}
	return b
}

// Old returns the previous values of an edit in the syntax of String, without the keys, such as "-g -w 1". It is empty for all other ops.
func (o Op) Old() string {
	switch {
	case o.OldService != nil:
		return string(ipvsadm.AppendService(nil, o.OldService))
	case o.OldServer != nil:
		return string(ipvsadm.AppendServer(nil, o.OldServer))
	}
	return ""
}

// Command returns the kernel's command for the op.
func (o Op) Command() ipvs.Command {
	switch o.Kind {
	case AddService:
		return ipvs.NewService(o.Service)
	case EditService:
		return ipvs.SetService(o.Service)
	case DeleteService:
		return ipvs.DelService(o.Service.Key)
	case AddServer:
		return ipvs.NewDest(o.Service.Key, o.Server)
	case EditServer:
		return ipvs.SetDest(o.Service.Key, o.Server)
	case DeleteServer:
		return ipvs.DelDest(o.Service.Key, o.Server.DestKey)
	}
	return ipvs.Command{} // rejected by the client
}

// MarshalJSON encodes the kind, the keys, and the op in ipvsadm's syntax.
func (o Op) MarshalJSON() ([]byte, error) {
	j := struct {
		Op      string `json:"op"`
		Service string `json:"service"`
		Server  string `json:"server,omitempty"`
		Command string `json:"command"`
		Old     string `json:"old,omitempty"`
	}{Op: o.Kind.String(), Service: o.Service.Key.String(), Command: o.String(), Old: o.Old()}
	if o.Kind >= AddServer {
		j.Server = o.Server.DestKey.String()
	}
	return json.Marshal(j)
}

// Plan is the result of Diff: the ops in the order in which they must be executed.
type Plan struct {
	Ops []Op
	// Strangers are the unmanaged services: they are in the kernel's table but not in the specification, and are not changed.
	Strangers []ipvs.Key
	// Beside lists changes outside the table, see [spec.Compare]. Diff does not set it.
	Beside []string
	// OmittedPools has the pools whose members may cause further ops, which are not known yet. Diff does not set it.
	OmittedPools []string
}

// Empty reports whether there is nothing to do.
func (p Plan) Empty() bool { return len(p.Ops) == 0 }

// atOnce limits the ops that Apply passes in one call: more would only need more memory.
const atOnce = 1024

// Apply executes the ops with apply, which is [ipvs.Client.Apply] or an equivalent function. It returns the same errors as a single call of apply with
// all ops: nil, or one entry for each.
func (p Plan) Apply(ctx context.Context, apply func(context.Context, []ipvs.Command) []error) (errs []error) {
	commands := make([]ipvs.Command, 0, min(len(p.Ops), atOnce))
	for first := 0; first < len(p.Ops); first += len(commands) {
		commands = commands[:0]
		for i := first; i < len(p.Ops) && len(commands) < atOnce; i++ {
			commands = append(commands, p.Ops[i].Command())
		}
		some := apply(ctx, commands)
		if some == nil {
			continue
		}
		if errs == nil {
			errs = make([]error, len(p.Ops))
		}
		copy(errs[first:], some)
		last := some[len(some)-1]
		if !errors.Is(last, ipvs.ErrNotSent) {
			continue
		}
		var why *ipvs.CommandError
		for i := first + len(commands); i < len(p.Ops); i++ {
			if errs[i] = last; errors.As(last, &why) {
				errs[i] = &ipvs.CommandError{Command: p.Ops[i].Command(), Err: why.Err}
			}
		}
		return errs
	}
	return errs
}

// Modules returns the schedulers and persistence engines that the plan starts to use, sorted and without duplicates, so that their modules can be loaded
// first. "none" needs no module and is not included.
func (p Plan) Modules() (schedulers, engines []string) {
	for i := range p.Ops {
		o := &p.Ops[i]
		if o.Kind != AddService && o.Kind != EditService {
			continue
		}
		if s := o.Service.Scheduler; s != idle && !slices.Contains(schedulers, s) {
			schedulers = append(schedulers, s)
		}
		if e := o.Service.PE; e != "" && !slices.Contains(engines, e) {
			engines = append(engines, e)
		}
	}
	slices.Sort(schedulers)
	slices.Sort(engines)
	return schedulers, engines
}

// String returns one op per line in ipvsadm's syntax; a comment after each edit shows the previous values.
func (p Plan) String() string {
	var b []byte
	for i := range p.Ops {
		b = p.Ops[i].append(b)
		if old := p.Ops[i].Old(); old != "" {
			b = append(append(b, "  # was "...), old...)
		}
		b = append(b, '\n')
	}
	return string(b)
}

// Counts contains the number of services and real servers that a plan adds, changes and deletes. Servers that are deleted together with their service
// are not counted.
type Counts struct {
	ServicesAdded   int `json:"services_added"`
	ServicesChanged int `json:"services_changed"`
	ServicesDeleted int `json:"services_deleted"`
	ServersAdded    int `json:"servers_added"`
	ServersChanged  int `json:"servers_changed"`
	ServersDeleted  int `json:"servers_deleted"`
}

// Counts returns the counts. A service that is added and gets its scheduler afterwards counts as one added service.
func (p Plan) Counts() Counts {
	var (
		c     Counts
		added ipvs.Key
	)
	for i := range p.Ops {
		switch o := &p.Ops[i]; o.Kind {
		case AddService:
			c.ServicesAdded++
			added = o.Service.Key
		case EditService:
			if o.Service.Key != added {
				c.ServicesChanged++
			}
		case DeleteService:
			c.ServicesDeleted++
		case AddServer:
			c.ServersAdded++
		case EditServer:
			c.ServersChanged++
		case DeleteServer:
			c.ServersDeleted++
		}
	}
	return c
}

// Summary describes the plan in one line, such as "services: 1 added, 1 deleted; real servers: 2 added, 1 changed", or "nothing to do".
func (p Plan) Summary() string {
	if len(p.OmittedPools) == 0 {
		return p.countsText()
	}
	pools := "pool "
	if len(p.OmittedPools) > 1 {
		pools = "pools "
	}
	omitted := "the plan omits the effect on the members of " + pools + strings.Join(p.OmittedPools, ", ")
	if p.Empty() {
		return omitted
	}
	return p.countsText() + "; " + omitted
}

func (p Plan) countsText() string {
	c := p.Counts()
	group := func(what string, added, changed, deleted int) string {
		var parts []string
		for _, x := range []struct {
			n    int
			verb string
		}{{added, "added"}, {changed, "changed"}, {deleted, "deleted"}} {
			if x.n > 0 {
				parts = append(parts, fmt.Sprintf("%d %s", x.n, x.verb))
			}
		}
		if parts == nil {
			return ""
		}
		return what + ": " + strings.Join(parts, ", ")
	}
	services := group("services", c.ServicesAdded, c.ServicesChanged, c.ServicesDeleted)
	servers := group("real servers", c.ServersAdded, c.ServersChanged, c.ServersDeleted)
	switch {
	case services != "" && servers != "":
		return services + "; " + servers
	case services+servers != "":
		return services + servers
	}
	return "nothing to do"
}

// Text formats the plan for users: the ops, and comments with the summary, the unmanaged services, and the changes outside the table.
func (p Plan) Text() string {
	var b strings.Builder
	b.WriteString(p.String())
	b.WriteString("# " + p.Summary())
	if p.Empty() && len(p.Beside) > 0 && len(p.OmittedPools) == 0 {
		b.WriteString(" in the table")
	}
	b.WriteString("\n")
	for _, k := range p.Strangers {
		b.WriteString("# unmanaged: " + k.String() + "\n")
	}
	for _, l := range p.Beside {
		b.WriteString("# " + l + "\n")
	}
	return b.String()
}

// MarshalJSON encodes the summary, counts, ops, unmanaged services, and changes outside the table.
func (p Plan) MarshalJSON() ([]byte, error) {
	j := struct {
		Summary   string   `json:"summary"`
		Counts    Counts   `json:"counts"`
		Ops       []Op     `json:"ops"`
		Strangers []string `json:"strangers"`
		Beside    []string `json:"beside,omitempty"`
	}{Summary: p.Summary(), Counts: p.Counts(), Ops: p.Ops, Strangers: []string{}, Beside: p.Beside}
	if j.Ops == nil {
		j.Ops = []Op{}
	}
	for _, k := range p.Strangers {
		j.Strangers = append(j.Strangers, k.String())
	}
	return json.Marshal(j)
}
