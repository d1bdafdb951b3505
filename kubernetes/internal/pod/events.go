package pod

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/kubernetes/internal/plan"
)

// Reasons of the DaemonSet's warnings.
const (
	noDirector     = "NoActiveDirector"
	noRedundancy   = "NoRedundancy"
	invalidValues  = "InvalidValues"
	directorFailed = "DirectorFailed"
)

const (
	// eventDelay is how long a state must last to get an event. Failovers and restarts cause short ones.
	eventDelay = 10 * time.Second
	// repeatEvents is shorter than the hour after which Kubernetes deletes an Event.
	repeatEvents = 10 * time.Minute
	// listPasses is the number of passes between two searches for new Services during an outage.
	listPasses = 5
)

const loadModules = "load ip_vs and ip_vs_" + plan.Scheduler + " on the nodes, now and at boot"

// problem is an event without its object.
type problem struct{ Reason, Message string }

// describe returns the event for the state of the directors.
func describe(st *status, c *clusterState, s *Summary) problem {
	state := "the directors are on " + strings.Join(st.Voters, ", ")
	missing := filter(st.Voters, func(node string) bool { return !c.reaches(node) })
	if len(missing) > 0 {
		state += ", with no response from " + strings.Join(missing, ", ")
	}
	lacking := filter(st.Voters, func(node string) bool { return c.missingModule(directorName(node)) != "" })
	if len(lacking) > 0 {
		state += ", with kernel modules missing on " + strings.Join(lacking, ", ")
	}
	const (
		outage = "no director serves the Services: "
		risk   = "the loss of one node would stop all Services: "
		add    = "add nodes that have the image and match the values nodes and nodeSelector"
	)
	switch {
	case len(st.Voters) == 0:
		return problem{noDirector, outage + "no ready node matches the values nodes, nodeSelector and addresses"}
	case s.Outage != "":
		return problem{noDirector, outage + s.Outage}
	case !s.Serving && len(missing) > 0:
		return problem{noDirector, outage + state + "; restore their pods, or delete the Nodes that will not return"}
	case !s.Serving:
		return problem{noDirector, outage + state + "; run drover status in one of their pods"}
	case s.Redundant:
		return problem{plan.Redundant, "the Services survive the loss of any one node: " + state}
	case len(lacking) > 0:
		return problem{noRedundancy, risk + state + "; " + loadModules}
	case slices.ContainsFunc(missing, func(node string) bool { return st.Nodes[node].Exists }):
		return problem{noRedundancy, risk + state + "; restore their pods, or delete their Nodes and " + add}
	case len(st.Voters)-len(missing) == 1:
		return problem{noRedundancy, risk + state + "; " + add}
	case len(st.Voters)-len(missing) == 2 && !c.priorityMode():
		return problem{noRedundancy, risk + state + "; " + add + ", or name exactly two in nodes"}
	}
	return problem{noRedundancy, risk + state + ", but none could take over; run drover status in one of their pods"}
}

// eventWriter records lasting problems as events of the DaemonSet, and an outage also as events of the Services.
type eventWriter struct {
	recorder Recorder
	values   *Values
	log      *slog.Logger

	watch     stopwatch
	daemonSet plan.Object
	services  []plan.Object
	listed    time.Time
	recorded  map[problem]map[plan.Object]time.Time
	failing   bool
}

func (w *eventWriter) write(ctx context.Context, now time.Time, st *status) {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout) // the next pass continues
	defer cancel()
	w.watch.beginPass(now)
	if w.recorded == nil {
		w.recorded = make(map[problem]map[plan.Object]time.Time)
	}
	maps.DeleteFunc(w.recorded, func(p problem, _ map[plan.Object]time.Time) bool { return !slices.Contains(st.Problems, p) })
	var err error
	for _, p := range st.Problems {
		if w.watch.lasts(p.Reason, eventDelay) && err == nil {
			err = w.record(ctx, now, p, st)
		}
	}
	if err != nil && !w.failing {
		w.log.Warn("failed to record an event; retrying", "error", err)
	}
	w.failing = err != nil
}

func (w *eventWriter) record(ctx context.Context, now time.Time, p problem, st *status) (err error) {
	if w.recorded[p] == nil {
		w.daemonSet, err = w.recorder.DaemonSet(ctx, w.values.Namespace, w.values.Release)
		if err != nil {
			return err
		}
		w.recorded[p] = make(map[plan.Object]time.Time)
	}
	events := []plan.Event{{Object: w.daemonSet, Reason: p.Reason, Message: p.Message}}
	if p.Reason == noDirector {
		err = w.listServices(ctx, now, st)
		for _, service := range w.services {
			events = append(events, plan.Event{Object: service, Reason: plan.Unavailable, Message: p.Message})
		}
	}
	for _, e := range events {
		if now.Sub(w.recorded[p][e.Object]) < repeatEvents {
			continue
		}
		if err := w.recorder.Record(ctx, e); err != nil {
			return fmt.Errorf("%s: %w", e.Object, err)
		}
		w.recorded[p][e.Object] = now
	}
	return err
}

func (w *eventWriter) listServices(ctx context.Context, now time.Time, st *status) error {
	settings, err := ParseSettings(st.Settings)
	if err != nil || now.Sub(w.listed) < listPasses*st.Interval {
		return err
	}
	w.listed = now
	w.services, err = w.recorder.ManagedServices(ctx, plan.Settings{Class: settings.Class, Default: settings.Default})
	return err
}
