package process

import (
	"fmt"
	"net/netip"

	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/internal/host/program"
	"github.com/drover-lb/drover/internal/textfile"
)

// ProgramProblem returns why a program cannot run on this host; "" if it can.
func ProgramProblem(path string) string {
	if obstacle := program.FindObstacle([]string{path}, ""); obstacle != nil {
		return obstacle.Error()
	}
	return ""
}

// FileProblem returns why a configured file cannot be read on this host, or that others can read a secret in it;
// "" if neither is the case.
func FileProblem(path string, secret bool) string {
	if path == "" {
		return ""
	}
	_, err := textfile.ReadFile(path, textfile.MaxFile)
	if err == nil && secret {
		err = textfile.CheckSecret(path)
	}
	if err != nil {
		return err.Error()
	}
	return ""
}

// AddressProblem returns an error text if no interface of this host has an address; "" if one has.
func AddressProblem(a netip.Addr) string {
	list, err := hostaddr.Prefixes()
	if err != nil {
		return "the addresses of this host cannot be listed: " + err.Error()
	}
	for _, p := range list {
		if p.Addr() == a.Unmap() || p.Addr().IsLoopback() && p.Contains(a.Unmap()) {
			return ""
		}
	}
	return fmt.Sprintf("no interface of this host has the address %s, and the daemon would wait for it", a)
}
