package checks

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/conf"
)

func namesOf(keep func(*Key) bool) (names []string) {
	for i := range keys {
		if keep(&keys[i]) {
			names = append(names, keys[i].Name)
		}
	}
	slices.Sort(names)
	return names
}

func TestEachKeyHasOneRow(t *testing.T) {
	if rows, fields := namesOf(func(*Key) bool { return true }), slices.Sorted(maps.Keys(rawFields)); !slices.Equal(rows, fields) {
		t.Errorf("the rows are\n%q\nbut Raw has\n%q", rows, fields)
	}
	got := namesOf(func(k *Key) bool { return k.read == nil || k.write == nil })
	if want := []string{"bind", "mark", "path", "port", "type"}; !slices.Equal(got, want) {
		t.Errorf("keys without a reader or a writer: %q", got)
	}
}

// A key without Since would be sent to nodes that cannot read it.
func TestNewKeysStateTheirRelease(t *testing.T) {
	const released = "bind body ca cert command expect fall fast_interval headers helo host interval key mark max_weight method " +
		"min_weight name path port protocol record require_reply rise selects_role send server_name service status steps timeout " +
		"type uri user verify weight_header"
	if got := strings.Join(namesOf(func(k *Key) bool { return k.Since == "" }), " "); got != released {
		t.Errorf("keys without Since:\n%s\nkeys of 0.10:\n%s", got, released)
	}
}

func TestKeysThatUsersLack(t *testing.T) {
	for user, want := range map[Users]string{
		Pools:      "mark weight_header",
		Trackers:   "bind fall fast_interval interval mark max_weight min_weight path rise selects_role timeout weight_header",
		Sources:    "bind ca cert mark",
		SourceRole: "bind ca cert command key mark max_weight min_weight user",
	} {
		lacks := func(k *Key) bool { return k.Since == "" && !slices.Contains(KeysOf(user), k.Name) }
		if got := strings.Join(namesOf(lacks), " "); got != want {
			t.Errorf("user %d lacks %s, want %s", user, got, want)
		}
	}
}

func TestRowOfANewKey(t *testing.T) {
	c := Check{Kind: SMTP, Helo: DefaultHelo}
	before := Fingerprint(&c)
	defer func(old []Key) { keys = old }(keys)
	keys = []Key{{Name: "helo", Since: "0.11.0", Users: Trackers, codec: text(func(c *Check) *string { return &c.Helo }, DefaultHelo, nil)}}
	if got := NewKeys(); !maps.Equal(got, map[string]string{"helo": "0.11.0"}) {
		t.Errorf("new keys: %v", got)
	}
	if got := Fingerprint(&c); got != before {
		t.Errorf("the default changes the fingerprint to %s", got)
	}
	c.Helo = "a"
	if got := Fingerprint(&c); !strings.HasSuffix(got, "} helo: a") {
		t.Errorf("the fingerprint lacks the key: %s", got)
	}
	raw := Raw{Helo: conf.Value{Set: true, Text: "a"}}
	for user, want := range map[Users]int{Trackers: 0, Pools: 1, Sources: 1, SourceRole: 1} {
		if got := len(maps.Collect(raw.Forbidden(user))); got != want {
			t.Errorf("user %d: %d forbidden keys, want %d", user, got, want)
		}
	}
}
