// Package examiner lets directors examine the hosts of their cluster. The daemon of each host runs drover doctor there, as a separate
// process that cannot delay or crash it. A request has no parameters, and nothing is repaired.
package examiner

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"github.com/drover-lb/drover/api/doctor"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/host/program"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/textfile"
)

const (
	// timeout limits an examination. It is shorter than the time limit of a request to the API.
	timeout = 25 * time.Second
	// maxOutput limits the output of drover doctor, in bytes.
	maxOutput = 1 << 20
)

// Serve makes a node examine its host for the nodes that isDirector accepts.
func Serve(node *cluster.Node, isDirector func(name string) bool) {
	node.HandleRequest(gossip.KindDoctor, handler(isDirector))
}

func handler(isDirector func(name string) bool) cluster.RequestFunc {
	var running sync.Mutex // the node serves only a few requests at a time, so a second one must not wait
	return func(ctx context.Context, from string, _ []byte) ([]byte, error) {
		if !isDirector(from) {
			return nil, errors.New("only directors may request an examination")
		}
		if !running.TryLock() {
			return nil, errors.New("another examination is in progress; try again")
		}
		defer running.Unlock()
		path, err := findCommand()
		if err != nil {
			return nil, err
		}
		return runDoctor(ctx, path)
	}
}

// Request returns the findings on the host of a node, which may be this one.
func Request(ctx context.Context, node *cluster.Node, name string) (*doctor.Examination, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	out, err := gossip.Call[[]byte, doctor.Examination](gossip.KindDoctor).Ask(ctx, node, name, nil)
	if errors.Is(err, cluster.ErrUnknownMember) {
		return nil, admin.Refuse(http.StatusNotFound, "the cluster has no node %.100q (drover members lists them)", name)
	}
	if err != nil {
		return nil, admin.Refuse(http.StatusServiceUnavailable, "%s", phrase.Cause(err))
	}
	return &out, nil
}

// findCommand returns the path of the drover that is installed with this daemon.
func findCommand() (string, error) {
	daemon, err := os.Executable()
	if err != nil {
		return "", err
	}
	dir := filepath.Dir(daemon)
	for _, path := range []string{filepath.Join(dir, "drover"), filepath.Join(dir, "../bin/drover")} {
		if _, err := exec.LookPath(path); err == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("drover is installed neither in %s nor in %s", dir, filepath.Join(dir, "../bin"))
}

// runDoctor returns the JSON output of drover doctor, whose exit status is not 0 if it has findings.
func runDoctor(ctx context.Context, path string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	command := program.New(ctx, nil, nil, path, "doctor", "--json")
	pipe, err := command.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := command.Start(); err != nil {
		return nil, err
	}
	out, err := textfile.ReadAll(pipe, "the output", maxOutput)
	late := ctx.Err() != nil
	if err != nil {
		cancel()
	}
	ended := command.Wait()
	if late {
		return nil, errors.New("drover doctor has not ended in time: the host may be overloaded")
	}
	if err != nil || !json.Valid(out) {
		return nil, fmt.Errorf("drover doctor failed (%w): %s", cmp.Or(err, ended, errors.New("invalid output")), command.Words())
	}
	return out, nil
}
