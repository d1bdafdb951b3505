package agent

import "testing"

func TestStartsReboot(t *testing.T) {
	const stops = "412 drover-drain.service stop  running\n398 shutdown.target      start waiting\n"
	for jobs, want := range map[string]bool{
		"": false,
		stops + "390 reboot.target        start waiting\n": true,
		stops + "390 kexec.target         start waiting\n": true,
		stops + "390 soft-reboot.target   start waiting\n": true,
		stops + "390 poweroff.target      start waiting\n": false,
		stops + "390 reboot.target        stop  waiting\n": false,
		stops + "390 my-reboot.target     start waiting\n": false,
	} {
		if got := startsReboot(jobs); got != want {
			t.Errorf("got %t for\n%s", got, jobs)
		}
	}
}
