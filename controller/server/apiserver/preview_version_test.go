package apiserver

import (
	"net/http"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/admin"
)

func TestPreviewReturnsItsBaseVersion(t *testing.T) {
	_, ask, _ := running(t, t.TempDir(), "director: {interface: eth0, socket: \"\"}\n"+guardedFile)
	var applied, preview, confirmed admin.Changed
	ask("PUT", "/v1/spec", admin.Change{Content: strings.Replace(guardedFile, "10.0.0.11", "10.0.0.13", 1), AllowOutage: true}, &applied)
	ask("PUT", "/v1/spec", admin.Change{Content: guardedFile, DryRun: true, AllowOutage: true}, &preview)
	if preview.Version == "" || preview.Version != applied.Version {
		t.Fatalf("the preview has version %q, want %q", preview.Version, applied.Version)
	}
	change := admin.Change{Content: guardedFile, IfVersion: preview.Version, AllowOutage: true}
	if status := ask("PUT", "/v1/spec", change, &confirmed); status != http.StatusOK {
		t.Errorf("status %d", status)
	}
}
