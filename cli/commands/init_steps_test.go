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
	if !strings.Contains(text, "systemctl kill --signal=KILL") {
		t.Errorf("the old program would delete its services:\n%s", text)
	}
}

func TestErrorsOfAnImportedFileHaveNoUsage(t *testing.T) {
	status, text := initFromText(t, "vips: [nonsense]\nservices: []\n", "--directors 10.0.0.5")
	if status != 2 || !strings.Contains(text, "nonsense") || strings.Contains(text, "drover init --floating") {
		t.Errorf("exit status %d\n%s", status, text)
	}
}

func TestRefusalOfAPairHasNoUsage(t *testing.T) {
	const site = "vips: [10.0.0.100]\nservices:\n  - {name: db, address: 10.0.0.100, port: 80, real_servers: [10.0.0.5]}\n"
	status, text := initFromText(t, site, "--interface eth0 --directors 10.0.0.5,10.0.0.6")
	if status != 2 || !strings.Contains(text, "the only real server") || strings.Contains(text, "usage:") {
		t.Errorf("exit status %d\n%s", status, text)
	}
}
