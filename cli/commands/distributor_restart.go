package commands

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

const (
	distributorUnit          = "drover-distributor"
	installedDistributorFile = "/etc/drover/distributor.yaml"
	// takeoverPoll is how often a restart checks whether the new distributor has taken over.
	takeoverPoll = 100 * time.Millisecond
)

// restartDistributor makes the running distributor hand its listeners over to a new process. After an error, it continues to serve.
func restartDistributor(c *cli.Context) error {
	ctx, cancel := context.WithTimeoutCause(c.Context, restartWait, fmt.Errorf("not finished after %s", restartWait))
	defer cancel()
	text, err := replaceDistributor(ctx)
	if err != nil {
		return fmt.Errorf("%s was not restarted: %w", distributorUnit, err)
	}
	_, err = fmt.Fprintf(textWriter(c), "%s restarted: %s\n", distributorUnit, text)
	return err
}

func replaceDistributor(ctx context.Context) (string, error) {
	out, err := exec.CommandContext(ctx, distributorUnit, "--check", "--strict", "--config", installedDistributorFile).CombinedOutput()
	if _, failed := errors.AsType[*exec.ExitError](err); failed {
		return "", fmt.Errorf("the running process continues to serve, because the new one could not start:\n%s", strings.TrimSpace(string(out)))
	}
	socket := distributorSocket
	if f, err := distconf.Load(installedDistributorFile); err == nil {
		socket = f.Distributor.Socket
	}
	if socket == "" {
		return replaceBySignal(ctx)
	}
	d, err := api.NewDistributorClient(socket)
	if err != nil {
		return "", err
	}
	if _, err := api.GetDistributorStatus.Call(ctx, d); err != nil { // the socket in the file has changed since the start
		return replaceBySignal(ctx)
	}
	return replaceThroughSocket(ctx, d)
}

func replaceThroughSocket(ctx context.Context, d *api.Client) (string, error) {
	next, err := api.Upgrade.Call(ctx, d)
	_, responded := errors.AsType[*admin.Error](err)
	switch {
	case responded:
		return "", fmt.Errorf("the running process continues to serve: %w", err)
	case err != nil:
		return "", fmt.Errorf("%w; see systemctl status %s", err, distributorUnit)
	}
	for {
		if status, err := api.GetDistributorStatus.Call(ctx, d); err == nil && status.PID == next.PID {
			text := fmt.Sprintf("process %d (version %s) has taken over", next.PID, next.Version)
			if len(status.Replaced) > 0 {
				text += "; the previous one ends with its last connection"
			}
			return text, nil
		}
		select {
		case <-time.After(takeoverPoll):
		case <-ctx.Done():
			return "", fmt.Errorf("process %d has taken over, but does not report its status: see systemctl status %s", next.PID, distributorUnit)
		}
	}
}

// signalWait is how long a restart without the status socket waits for a new main process.
const signalWait = 20 * time.Second

// replaceBySignal is for a distributor without a status socket. Versions that cannot hand over ignore the signal.
func replaceBySignal(ctx context.Context) (string, error) {
	mainPID := func() string {
		out, _ := exec.CommandContext(ctx, "systemctl", "show", "--property=MainPID", "--value", distributorUnit).Output()
		return strings.TrimSpace(string(out))
	}
	before := mainPID()
	if err := systemctl(ctx, "kill", "--kill-who=main", "--signal=USR2", distributorUnit); err != nil {
		return "", err
	}
	for end := time.Now().Add(signalWait); time.Now().Before(end) && ctx.Err() == nil; time.Sleep(takeoverPoll) {
		if now := mainPID(); now != before && now != "" && now != "0" {
			return "process " + now + " has taken over", nil
		}
	}
	return "", fmt.Errorf("no new process has taken over within %s, and the running one continues to serve: see journalctl -u %s",
		signalWait, distributorUnit)
}
