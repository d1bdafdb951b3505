package importer

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/ipvs"
)

// fit removes from a service what Drover rejects, so that one detail does not cost the whole service. It returns a note for each
// part that it removed, or why even the rest is rejected.
func (s *Service) fit() (removed Report, why string) {
	if rejection(&s.Service) == "" {
		return nil, ""
	}
	whole := s.Service
	s.Service = bare(whole.Key)
	if why := rejection(&s.Service); why != "" {
		s.Service = whole
		return nil, why
	}
	try := func(what string, set func(*spec.Service)) {
		changed := s.Service
		set(&changed)
		if why := rejection(&changed); why != "" {
			removed = append(removed, Note{Place: s.From, Outcome: NotTranslated, What: what, Why: "left out: " + why})
			return
		}
		s.Service = changed
	}
	if whole.Name != s.Name {
		try("the name "+whole.Name, func(n *spec.Service) { n.Name = whole.Name })
	}
	try("the scheduler "+whole.Scheduler, func(n *spec.Service) { n.Scheduler = whole.Scheduler })
	if whole.Flags&ipvs.Persistent != 0 {
		try("the persistence", func(n *spec.Service) {
			n.Flags, n.Timeout, n.Netmask = n.Flags|ipvs.Persistent, whole.Timeout, whole.Netmask
		})
	}
	if whole.PE != "" {
		try("the persistence engine "+whole.PE, func(n *spec.Service) { n.PE = whole.PE })
	}
	if whole.Flags&ipvs.OnePacket != 0 {
		try("one-packet scheduling", func(n *spec.Service) { n.Flags |= ipvs.OnePacket })
	}
	if f := whole.Flags &^ (ipvs.Persistent | ipvs.OnePacket); f != 0 {
		try("the scheduler flags", func(n *spec.Service) { n.Flags |= f })
	}
	s.fitServers(&whole, try)
	for _, c := range whole.Checks {
		try("the check of type "+string(c.Kind), func(n *spec.Service) { n.Checks = append(slices.Clip(n.Checks), c) })
	}
	if len(s.Checks) > 0 {
		health := whole.Health
		health.Sorry = ipvs.Destination{}
		try("the reaction to failed checks", func(n *spec.Service) { n.Health = health })
		if whole.Health.Sorry.Addr.IsValid() {
			try("the sorry server "+whole.Health.Sorry.Addr.String(), func(n *spec.Service) { n.Health = whole.Health })
		}
	}
	return removed, ""
}

// fitServers keeps the real servers that are valid on their own, without duplicates.
func (s *Service) fitServers(whole *spec.Service, try func(string, func(*spec.Service))) {
	keys, names := make(map[ipvs.DestKey]bool), make(map[string]bool)
	var kept []spec.RealServer
	var reports []Report
	for i, d := range whole.RealServers {
		if names[d.Name] {
			d.Name = d.DestKey.String()
		}
		if keys[d.DestKey] || names[d.Name] {
			continue // the importers report duplicates
		}
		try("the real server "+d.DestKey.String(), func(n *spec.Service) { n.RealServers = []spec.RealServer{d} })
		if len(s.RealServers) == 0 {
			continue
		}
		s.RealServers = nil
		keys[d.DestKey], names[d.Name] = true, true
		kept = append(kept, d)
		if i < len(s.Servers) {
			reports = append(reports, s.Servers[i])
		}
	}
	s.RealServers, s.Servers = kept, reports
}

// bare returns a service with only its key. Without a port it must be persistent.
func bare(k ipvs.Key) spec.Service {
	s := spec.Service{Name: k.String(), Service: ipvs.Service{Key: k, Scheduler: "wlc", Netmask: uint8(k.Family.Bits())}}
	if k.FWMark == 0 && k.Port == 0 {
		s.Flags, s.Timeout = ipvs.Persistent, uint32(spec.DefaultPersistence/time.Second)
	}
	return s
}

// rejection returns why Drover rejects a service, "" if it does not.
func rejection(s *spec.Service) string {
	return refusal("vips: []\nservices:\n" + string(s.Format()))
}

// refusal returns why Drover rejects a specification, "" if it does not.
func refusal(text string) string {
	_, err := spec.ParseSpec("", []byte(text))
	if err == nil {
		return ""
	}
	var list conf.Errors
	if !errors.As(err, &list) {
		return err.Error()
	}
	var reasons []string
	for _, e := range list { // without the position and the item, which are not the source's
		if _, key, ok := strings.Cut(e.Place, ": "); ok {
			reasons = append(reasons, key+": "+e.Message)
		} else {
			reasons = append(reasons, e.Message)
		}
	}
	return strings.Join(slices.Compact(reasons), "; ")
}
