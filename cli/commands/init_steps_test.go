package commands

import (
	"strings"
	"testing"
)

func TestInitFromProvesTheTakeoverOfATable(t *testing.T) {
	const site = "vips: []\nservices:\n  - {name: web, address: 10.0.0.100, port: 80, real_servers: [10.0.0.11]}\n"
	status, text := initFromText(t, site, "--interface eth0 --directors 10.0.0.5,10.0.0.6")
	before, _, found := strings.Cut(text, "stop the program that manages")
	if status != 0 || !found || strings.Count(before, proveTakeover) != 2 {
		t.Errorf("exit status %d\n%s", status, text)
	}
}

func TestErrorsOfAnImportedFileHaveNoUsage(t *testing.T) {
	status, text := initFromText(t, "vips: [nonsense]\nservices: []\n", "--directors 10.0.0.5")
	if status != 2 || !strings.Contains(text, "nonsense") || strings.Contains(text, "drover init --floating") {
		t.Errorf("exit status %d\n%s", status, text)
	}
}
