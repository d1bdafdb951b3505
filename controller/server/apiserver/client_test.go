package apiserver_test

import (
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/client"
)

func TestClientVerifiesAndRollsBack(t *testing.T) {
	if testing.Short() {
		t.Skip("a verification takes seconds")
	}
	c, ctx := newSite(t).client("admin"), t.Context()
	before, err := c.Specification(ctx)
	if err != nil {
		t.Fatal(err)
	}
	edited := strings.Replace(before.Content, "weight: 0", "weight: 2", 1)
	result, err := c.ApplyAndVerify(ctx, []byte(edited), time.Second, client.Options{IfVersion: before.Version})
	if err != nil || !result.Changed {
		t.Fatalf("got %+v, %v", result, err)
	}
	if _, err := c.Rollback(ctx, "", client.Options{IfVersion: before.Version}); err == nil {
		t.Error("a rollback ignores IfVersion")
	}
	if _, err := c.Rollback(ctx, "", client.Options{IfVersion: result.Version}); err != nil {
		t.Fatal(err)
	}
	if after, err := c.Specification(ctx); err != nil || after.Content != before.Content {
		t.Errorf("after the rollback: %+v, %v", after, err)
	}
}
