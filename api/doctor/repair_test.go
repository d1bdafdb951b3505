package doctor

import (
	"strings"
	"testing"
)

func TestLastingSettingsLoadTheirModules(t *testing.T) {
	for key, want := range map[string]string{
		ipvsConntrack: "echo ip_vs >> /etc/modules-load.d/drover.conf",
		mayTracked:    "echo nf_conntrack >> /etc/modules-load.d/drover.conf",
		portRange:     "",
	} {
		if _, got, _ := strings.Cut(setSysctl{key, "1"}.lasting(), " && "); got != want {
			t.Errorf("%s: %q, want %q", key, got, want)
		}
	}
}
