package doctor

import (
	"context"
	"os"

	"golang.org/x/sys/unix"
)

func readClock(context.Context) (func(*Facts), error) {
	var t unix.Timex // the zero value changes nothing
	if _, err := unix.Adjtimex(&t); err != nil {
		return nil, os.NewSyscallError("adjtimex", err)
	}
	c := &Clock{Synchronised: t.Status&unix.STA_UNSYNC == 0}
	for _, name := range []string{"chrony", "chronyd", "ntpsec", "ntpd", "systemd-timesyncd"} {
		for _, dir := range []string{"/lib/systemd/system/", "/usr/lib/systemd/system/"} {
			if _, err := os.Stat(dir + name + ".service"); err == nil && c.Program == "" {
				c.Program = name
			}
		}
	}
	return func(f *Facts) { f.Clock = c }, nil
}
