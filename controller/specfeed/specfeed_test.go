package specfeed

import (
	"testing"

	"github.com/drover-lb/drover/api/spec"
)

func TestSlowReaderMissesNoVersion(t *testing.T) {
	specs := []*spec.Spec{new(spec.Spec), new(spec.Spec), new(spec.Spec)}
	f := NewFeed(specs[0])
	v := f.Load()
	if v.Next() != nil || !v.Time.IsZero() {
		t.Fatalf("the first version is %+v", v)
	}
	f.Publish(specs[1])
	f.Publish(specs[2])
	if f.Load().Spec != specs[2] {
		t.Error("Load returns an old version")
	}
	for i, want := range specs[1:] {
		<-v.Replaced()
		v = v.Next()
		if v.Spec != want || v.Time.IsZero() {
			t.Errorf("version %d is %+v", i+1, v)
		}
	}
	if v.Next() != nil {
		t.Error("the newest version has a successor")
	}
}
