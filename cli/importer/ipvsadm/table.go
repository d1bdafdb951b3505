package ipvsadm

import (
	"cmp"
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cli/dropin"
	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/ipvs"
)

// table is the IPVS table after the commands read so far.
type table struct {
	services []importer.Service
	index    map[ipvs.Key]int // in services
	// added has the real servers that were ever added, so that a new one needs no search in its service.
	added    map[serverKey]bool
	report   importer.Report
	timeouts ipvs.Timeouts
}

type serverKey struct {
	service ipvs.Key
	server  ipvs.DestKey
}

// errSyncOptions describes a command that is not translated, but succeeds in a script.
var errSyncOptions = errors.New("directors synchronise connections with their defaults: write these options in cluster: sync")

func newTable() *table { return &table{index: map[ipvs.Key]int{}, added: map[serverKey]bool{}} }

func (t *table) result() *importer.Result {
	return &importer.Result{Services: t.services, Report: t.report, Timeouts: t.timeouts}
}

// run executes one command, without the program's name, and reports whether it succeeded. what is the text in the source.
func (t *table) run(words []string, at importer.Place, what string) bool {
	n := importer.Note{Place: at, Outcome: importer.Translated, What: strings.Join(strings.Fields(what), " ")}
	outcome, why := t.change(words, at, n.What)
	if why != nil {
		n.Outcome, n.Why = outcome, why.Error()
	}
	t.report = append(t.report, n)
	return outcome != importer.NotTranslated || errors.Is(why, errSyncOptions)
}

// change applies a command to the table. The outcome describes the error, which may be only a remark.
func (t *table) change(words []string, at importer.Place, what string) (importer.Outcome, error) {
	cmd, err := dropin.Parse(append([]string{"ipvsadm"}, words...), names{})
	if err != nil {
		return importer.NotTranslated, reason(err, words)
	}
	c := cmd.Change
	switch cmd.Action {
	case dropin.AddService, dropin.EditService, dropin.DeleteService:
		err = t.changeService(cmd.Action, &c, at, what)
	case dropin.AddServer, dropin.EditServer, dropin.DeleteServer:
		err = t.changeServer(cmd.Action, &c)
	case dropin.Clear:
		t.services = nil
		clear(t.index)
	case dropin.SetTimeouts:
		set, old := cmd.Timeouts, t.timeouts // 0 leaves a timeout unchanged
		t.timeouts = ipvs.Timeouts{TCP: cmp.Or(set.TCP, old.TCP), TCPFin: cmp.Or(set.TCPFin, old.TCPFin), UDP: cmp.Or(set.UDP, old.UDP)}
	case dropin.StartDaemon, dropin.StopDaemon:
		defaults := ipvs.Daemon{Role: cmd.Daemon.Role, Interface: "eth0"}
		if cmd.Action == dropin.StartDaemon && cmd.Daemon != defaults {
			return importer.NotTranslated, errSyncOptions
		}
		return importer.Translated, errors.New("directors of a cluster synchronise connections automatically")
	default:
		return importer.Translated, errors.New("it changes no service")
	}
	if err != nil {
		return importer.NotTranslated, err
	}
	return importer.Translated, nil
}

func reason(err error, words []string) error {
	why := strings.Join(strings.Fields(err.Error()), " ")
	for _, w := range words {
		if strings.HasPrefix(w, "–") || strings.HasPrefix(w, "—") {
			return fmt.Errorf("%s begins with a typographic dash: write -", w)
		}
	}
	if i := strings.Index(why, " Usage:"); i > 0 {
		why = why[:i]
	}
	return fmt.Errorf("%.200s (names of hosts are not looked up: write addresses)", why)
}

func (t *table) changeService(a dropin.Action, c *ipvs.Command, at importer.Place, what string) error {
	i := t.find(c.Service.Key)
	c.Service.Netmask = prefix(c.Service.Family, c.RawNetmask)
	switch {
	case a == dropin.AddService && i >= 0:
		return fmt.Errorf("%s already exists", c.Service.Key)
	case a == dropin.AddService:
		t.add(service(c.Service, at, what))
	case i < 0:
		return fmt.Errorf("service %s does not exist", c.Service.Key)
	case a == dropin.EditService:
		t.services[i].Service.Service = c.Service
	default:
		t.services = slices.Delete(t.services, i, i+1)
		delete(t.index, c.Service.Key)
		for ; i < len(t.services); i++ {
			t.index[t.services[i].Key] = i
		}
	}
	return nil
}

func (t *table) changeServer(a dropin.Action, c *ipvs.Command) error {
	i := t.find(c.Service.Key)
	if i < 0 {
		return fmt.Errorf("service %s is not defined above it", c.Service.Key)
	}
	s := &t.services[i].Service
	c.Dest.Port = importer.ServerPort(c.Dest.Port, s, c.Dest.Forward)
	j := -1
	if t.added[serverKey{s.Key, c.Dest.DestKey}] {
		j = slices.IndexFunc(s.RealServers, func(d spec.RealServer) bool { return d.DestKey == c.Dest.DestKey })
	}
	switch {
	case a == dropin.AddServer && j >= 0:
		return fmt.Errorf("%s has %s already", c.Service.Key, c.Dest.DestKey)
	case a == dropin.AddServer:
		t.addServer(s, c.Dest)
	case j < 0:
		return fmt.Errorf("%s has no real server %s", c.Service.Key, c.Dest.DestKey)
	case a == dropin.EditServer:
		s.RealServers[j].Destination = c.Dest
	default:
		s.RealServers = slices.Delete(s.RealServers, j, j+1)
	}
	return nil
}

func (t *table) find(k ipvs.Key) int {
	if i, ok := t.index[k]; ok {
		return i
	}
	return -1
}

func (t *table) add(s importer.Service) {
	t.index[s.Key] = len(t.services)
	t.services = append(t.services, s)
}

func service(s ipvs.Service, at importer.Place, title string) importer.Service {
	out := importer.Service{From: at, Title: title}
	out.Service.Service = s
	out.Name = s.Key.String()
	return out
}

func (t *table) addServer(s *spec.Service, d ipvs.Destination) {
	d.Port = importer.ServerPort(d.Port, s, d.Forward)
	t.added[serverKey{s.Key, d.DestKey}] = true
	name := d.Addr.String()
	if d.Port != s.Port {
		name = d.DestKey.String()
	}
	s.RealServers = append(s.RealServers, spec.RealServer{Name: name, Destination: d})
}

// prefix converts a mask in the kernel's format to a prefix length.
func prefix(family ipvs.Family, mask uint32) uint8 {
	if family == ipvs.IPv6 {
		return uint8(min(mask, 128))
	}
	return uint8(bits.LeadingZeros32(^mask))
}
