package apiserver

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/controller/kernel/kerneltest"
)

// Specified timeouts are applied if the kernel has others, and cannot be changed through the API.
func TestSpecifiedTimeouts(t *testing.T) {
	k := &tableKernel{}
	d := standalone(t, "vips: []\nservices: []\ntimeouts: {tcp: 1h}\n", kerneltest.New("lo", "eth0"), k)
	stopped, stop := context.WithCancel(t.Context())
	stop()
	d.Timeouts.Run(stopped) // one round
	if got, err := k.Timeouts(t.Context()); err != nil || got.TCP != time.Hour {
		t.Errorf("%+v, %v", got, err)
	}
	if err := d.specifiedTimeouts(); err == nil || !strings.Contains(err.Error(), "{tcp: 1h}") {
		t.Error(err)
	}
}
