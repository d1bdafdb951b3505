package pod

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"syscall"
	"time"

	"github.com/drover-lb/drover/controller/spec"
)

const (
	directorProgram = "/usr/sbin/drover-director"
	followInterval  = 2 * time.Second // between two reads of the values
	// stepTimeout limits each wait for other directors during a restart.
	stepTimeout = 30 * time.Second
)

// supervisor restarts the director of a pod when the nodes or the lease change.
//
// A rolling update cannot do that: while a director is dead, no other pod may be absent for the time that its replacement takes. A new
// process in the same namespace adopts the table and the connections in the kernel.
type supervisor struct {
	cluster  Cluster
	director *Director
	node     string
	log      *slog.Logger
	path     string // of the director's file
	// restart replaces the director's process, and returns once the previous one has ended.
	restart func(ctx context.Context, stop syscall.Signal)

	applied []byte // the values that the file and the record reflect
}

// RunDirector runs the director in a new network namespace until ctx ends, or the director or its network fails. The namespace has no
// name, so its links disappear with the container.
func RunDirector(ctx context.Context, c Cluster, d *Director, log *slog.Logger) error {
	runtime.LockOSThread() // forever: only this thread and the processes that it starts are in the namespace
	n, err := enterNetwork(ctx, d.start.Addresses)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	lost := make(chan error, 1)
	go func() {
		lost <- n.maintain(ctx, log)
		cancel()
	}()
	stops, stopped := make(chan syscall.Signal), make(chan struct{}, 1)
	s := &supervisor{cluster: c, director: d, node: os.Getenv("NODE_NAME"), log: log, path: directorPath}
	s.restart = func(ctx context.Context, stop syscall.Signal) {
		select {
		case stops <- stop:
			<-stopped
		case <-ctx.Done():
		}
	}
	go s.run(ctx)
	for ctx.Err() == nil {
		if err := runProcess(ctx, d.start.DataDir, stops, stopped); err != nil {
			return fmt.Errorf("%s: %w", directorProgram, err)
		}
	}
	return <-lost
}

// runProcess runs the director, unless its file is empty, until ctx ends or a signal arrives on stops. It confirms the latter on stopped.
func runProcess(ctx context.Context, dataDir string, stops <-chan syscall.Signal, stopped chan<- struct{}) error {
	file, err := os.ReadFile(directorPath)
	if err != nil {
		return err
	}
	// The runtime state describes the namespace, so it must not outlive the container.
	cmd := exec.Command(directorProgram, "--config", directorPath, "--data-dir", dataDir, "--state-dir", "/tmp/state")
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	ended := make(chan error, 1)
	if len(file) > 0 {
		if err := cmd.Start(); err != nil {
			return err
		}
		go func() { ended <- cmd.Wait() }()
	}
	stop := func(signal syscall.Signal) error {
		if cmd.Process == nil {
			return nil
		}
		_ = cmd.Process.Signal(signal) // it may have ended already
		return <-ended
	}
	select {
	case err := <-ended:
		return errors.Join(errors.New("has exited"), err)
	case <-ctx.Done():
		return stop(syscall.SIGTERM)
	case signal := <-stops:
		_ = stop(signal) // the status only repeats the signal
		stopped <- struct{}{}
		return nil
	}
}

func (s *supervisor) run(ctx context.Context) {
	logged := ""
	for pause(ctx, followInterval) {
		if err := s.follow(ctx); err == nil {
			logged = ""
		} else if err.Error() != logged && ctx.Err() == nil {
			logged = err.Error()
			s.log.Warn("cannot follow changes of the nodes yet; retrying", "error", err)
		}
	}
}

// follow applies the current values of the chart to the director.
func (s *supervisor) follow(ctx context.Context) error {
	own := &s.director.values
	text, err := s.cluster.Values(ctx, own.Namespace, own.Secret)
	if err != nil || bytes.Equal(text, s.applied) {
		return err
	}
	var v Values
	if err := json.Unmarshal(text, &v); err != nil {
		return fmt.Errorf("ConfigMap %s: %w", own.Secret, err)
	}
	_, r, err := readRecord(ctx, s.cluster, own)
	if err != nil {
		return err
	}
	for _, node := range append([]string{s.node}, v.Nodes...) {
		if len(r[node].Addresses) == 0 {
			return fmt.Errorf("the director on node %s has no address until its pod starts", node)
		}
	}
	if err := r.validate(&v); err != nil {
		return fmt.Errorf("ConfigMap %s has invalid values, so the director keeps its configuration: %w", own.Secret, err)
	}
	if v.priorityMode() && r.joins(&v, s.node) && !r.listedByAll(&v, s.node) {
		return errors.New("the other director does not list this one yet")
	}
	if err := s.replaceFile(ctx, &v, r.directorFile(&v, s.node)); err != nil {
		return err
	}
	// After a conflict, the next call finds the file unchanged and only repeats this part.
	secret, r, err := readRecord(ctx, s.cluster, own)
	if err != nil {
		return err
	}
	if self, known := r[s.node]; known && !slices.Equal(self.Voters, v.Nodes) {
		self.Voters = v.Nodes
		r[s.node] = self
		secret.Data[recordKey] = marshal(r)
		if err := s.cluster.SetSecret(ctx, own.Namespace, own.Secret, secret); err != nil {
			return err
		}
	}
	s.applied = text
	return nil
}

// validate returns an error unless the directors can start with some values. Unlike a rolling update, their restarts would not end at the
// first one that fails.
func (r record) validate(v *Values) error {
	if len(v.Nodes) == 0 {
		return errors.New("nodes is empty")
	}
	_, err := spec.Parse(directorPath, r.directorFile(v, v.Nodes[0]))
	return err
}

// replaceFile restarts the director if its file changes, and waits until a director is active again.
//
// In mode priority, directors ignore those that their files do not list, and would be active next to them. A removed director therefore
// stops first, the remaining one restarts next, and [Prepare] delays a new one until then.
func (s *supervisor) replaceFile(ctx context.Context, v *Values, file []byte) error {
	current, err := os.ReadFile(s.path)
	if err != nil || bytes.Equal(current, file) {
		return err
	}
	stop := syscall.SIGTERM // hands the VIPs over
	if len(file) > 0 {
		stop = syscall.SIGKILL // keeps what a graceful shutdown would remove from the kernel
		if v.priorityMode() {
			s.await(ctx, "the removed directors have stopped", func(c *clusterState) bool { return !c.hasOthersThan(v.directors()) })
		}
		s.director.awaitRestart(ctx)
	}
	if err := os.WriteFile(s.path, file, 0o600); err != nil {
		return err
	}
	s.log.Info("the nodes or the lease have changed; ending the director's process", "nodes", v.Nodes, "restart", len(file) > 0)
	s.restart(ctx, stop)
	if len(file) > 0 {
		s.await(ctx, "a director is active", (*clusterState).hasActive)
	}
	return ctx.Err()
}

// await waits for a state of the cluster, for at most stepTimeout.
func (s *supervisor) await(ctx context.Context, state string, reached func(*clusterState) bool) {
	done := poll(ctx, stepTimeout, func(ctx context.Context) bool {
		c, err := s.director.cluster(ctx)
		return err == nil && reached(c)
	})
	if !done && ctx.Err() == nil {
		s.log.Warn("continuing after a timeout", "awaited", state)
	}
}

// poll reports whether a condition has become true within a time.
func poll(ctx context.Context, limit time.Duration, done func(context.Context) bool) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for !done(ctx) {
		if !pause(ctx, 500*time.Millisecond) {
			return false
		}
	}
	return true
}

// pause reports whether a time has passed before ctx has ended.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
