package cluster

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
)

func TestRevisionFollowsRecordsAndMembers(t *testing.T) {
	now := time.Now()
	n := must(New(Options{Name: "a", Role: Director, Insecure: true, Transport: new(memberlist.MockTransport),
		now: func() time.Time { return now }}))
	b := &memberlist.Node{Name: "b", Addr: net.IPv4(192, 0, 2, 1), Port: 1, Meta: (&nodeMeta{role: Director, start: 1}).encode()}
	state := appendRecord([]byte{stateFormat}, recordID{"b", "x/1"}, entry{version: Version{1, 1}, value: []byte("v")})
	for _, step := range []struct {
		name    string
		do      func()
		changes bool
		want    string // the records below x/
	}{
		{"a new record", func() { must(0, n.Publish("x/2", nil)) }, true, " a x/2 alive"},
		{"the same value", func() { must(0, n.Publish("x/2", nil)) }, false, " a x/2 alive"},
		{"another key", func() { must(0, n.Publish("y", nil)) }, true, " a x/2 alive"},
		{"a new member", func() { n.memberSeen(b, Alive) }, true, " a x/2 alive"},
		{"its record", func() { n.mergeState(state, false) }, true, " a x/2 alive b x/1 alive"},
		{"the same state", func() { n.mergeState(state, false) }, false, " a x/2 alive b x/1 alive"},
		{"a removal", func() { n.Unpublish("x/2") }, true, " b x/1 alive"},
		{"a failure", func() { n.memberSeen(b, Failed) }, true, " b x/1 failed"},
		{"nothing to forget", n.forget, false, " b x/1 failed"},
		{"a forgotten member", func() { now = now.Add(100 * time.Hour); n.forget() }, true, ""},
	} {
		before, got := n.Revision(), ""
		step.do()
		for _, r := range n.RecordsWithPrefix("x/") {
			got += fmt.Sprint(" ", r.Node, " ", r.Key, " ", r.State)
		}
		if changed := n.Revision() != before; changed != step.changes || got != step.want {
			t.Errorf("%s: the revision has changed: %t; records %q, want %q", step.name, changed, got, step.want)
		}
	}
}
