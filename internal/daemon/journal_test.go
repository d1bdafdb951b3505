package daemon

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/drover-lb/drover/internal/daemon/process"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestOnlyTheJournalGetsPriorities(t *testing.T) {
	f, err := os.Create(t.TempDir() + "/stream")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var st syscall.Stat_t
	if err := syscall.Stat(f.Name(), &st); err != nil {
		t.Fatal(err)
	}
	for _, inode := range []uint64{st.Ino + 1, st.Ino} {
		t.Setenv("JOURNAL_STREAM", fmt.Sprintf("%d:%d", st.Dev, inode))
		for _, format := range []string{"text", "json"} {
			log, _ := process.NewLogger(withPriorities(f), "info", format)
			log.Info("level=WARN")
			log.Warn("a")
			log.Error("level=INFO")
		}
		fmt.Fprint(withPriorities(f), "two\nerrors\n")
	}
	got := regexp.MustCompile(`(?m)^<\d>`).FindAllString(filetest.Read(t, f.Name()), -1)
	if strings.Join(got, "") != "<6><4><3><6><4><3><3><3>" {
		t.Errorf("the priorities are %v", got)
	}
}
