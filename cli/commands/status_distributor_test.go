package commands

import (
	"strings"
	"testing"
)

func TestStatusOfDistributorOnAnotherSocket(t *testing.T) {
	socket := fakeDistributor(t, `{"version": "1.2.3", "engine": "epoll", "replaced": [77],
		"pools": [{"name": "app", "servers": [{"name": "a1", "state": "up"}]}]}`, `{}`)
	for flag, want := range map[string]string{"--check": "1 pool, 1 of 1 real server in", "--output=text": "process 77 was replaced"} {
		if status, out, errs := drover(t.Context(), "", "status", flag, "--director", socket); status != 0 || !strings.Contains(out, want) {
			t.Errorf("%s: got %d, %s%s", flag, status, out, errs)
		}
	}
}
