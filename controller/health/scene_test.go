package health

import (
	"errors"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

// Keys of a service, for [newScene].
const (
	byDefault     = "checks: http"
	removes       = "checks: http, health: {on_fail: remove}"
	removesIfLost = "checks: http, health: {on_fail: remove_if_lost}"
)

// Results of probes.
var (
	errWrong   = &healthcheck.ReplyError{Err: errors.New("status 503")}
	errRefused = &healthcheck.ReplyError{Err: &healthcheck.RejectedError{Err: errors.New("connection refused")}}
	errSilent  = &healthcheck.TimeoutError{After: time.Second}
	errLate    = &healthcheck.StalledError{Text: "connected, but no answer", Err: errSilent}
)

// scene is a service at one moment, for the rules that the steps of [TestProvisionalFailures] cannot distinguish. Its first real server has
// just failed three probes, and the other two have passed.
type scene struct {
	*service
	engine *Engine
	now    time.Time
	first  *target
	key    ipvs.DestKey // of the first server
}

func newScene(t *testing.T, keys string, failure error) *scene {
	t.Helper()
	const text = "{vips: [192.0.2.10], services: [{address: 192.0.2.10, port: 80, %s, real_servers: [%s]}]}"
	f, err := spec.ParseSpec("test", fmt.Appendf(nil, text, keys, threeAddresses))
	if err != nil {
		t.Fatal(err)
	}
	s := &scene{service: &service{spec: &f.Spec.Services[0], within: 5 * time.Second}, engine: New(Options{}), now: time.Now()}
	s.engine.own = ownAddresses{addresses: make(map[netip.Addr]bool), listed: s.now}
	for _, r := range s.spec.RealServers {
		x := &target{targetKey: targetKey{Check: new(s.spec.Checks[0])}, track: Track{State: Up}}
		s.probe(x, nil)
		s.targets, s.inputs = append(s.targets, []*target{x}), append(s.inputs, Input{Key: r.DestKey, State: Up})
	}
	s.first, s.key, s.hosts = s.targets[0][0], s.inputs[0].Key, s.engine.hostTargets(s.spec, s.now)
	s.probe(s.first, failure, failure, failure)
	s.first.track.State, s.inputs[0].State, s.inputs[0].Replied = Down, Down, healthcheck.IsReply(failure)
	return s
}

// probe adds results to the history of a target.
func (s *scene) probe(x *target, results ...error) {
	for _, err := range results {
		x.history.add(&result{err: err, began: s.now}, s.now)
	}
}

func (s *scene) confirmation() *confirmation { return s.engine.newConfirmation(s.service, s.now) }

// with returns a service with a verdict for the first server.
func (s *scene) with(v Verdict) *Service {
	return &Service{Servers: map[ipvs.DestKey]Verdict{s.key: v}}
}

// follow makes the director a standby that has received a verdict for the first server.
func (s *scene) follow(v Verdict) { s.engine.others = View{s.spec.Key: s.with(v)} }

func unchanged(*scene) {}
