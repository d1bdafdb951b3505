package splice

import (
	"strings"
	"testing"
)

func TestTableNeedsBPFFileSystem(t *testing.T) {
	dir := t.TempDir()
	if _, err := openTable(pinPrefix(dir, "forward")); err == nil || !strings.Contains(err.Error(), "mount -t bpf bpf "+dir) {
		t.Errorf("got %v, want the command that mounts the file system", err)
	}
}
