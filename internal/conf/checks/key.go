package checks

import (
	"iter"
	"reflect"
	"slices"

	"github.com/drover-lb/drover/internal/conf"
)

// Key describes a key of a check.
type Key struct {
	Name  string
	Kinds []Kind // the types of checks that have the key; nil for all
	Users Users
	// Since is the first release with the key, such as "0.11.0"; "" for the keys of 0.10. It stays, because [Fingerprint] depends on it.
	Since string

	// Advice for the error if a tracker or a pool uses a key that it may not. Both are optional.
	TrackerKey    string // the key of the tracker itself that has the same effect
	WhyNotInPools string

	codec // zero for keys that this package does not convert
}

// Users is a set of users of a key. The services of the specification are not listed, because they may use all keys.
type Users uint8

// Users of keys.
const (
	Pools    Users = 1 << iota // of distributors
	Trackers                   // of directors in a cluster
	Sources                    // the services of a source that an admin writes
	// SourceRole is a user with the role source, who should only get keys that affect nothing but their own service.
	SourceRole

	Everyone = Pools | Trackers | Sources | SourceRole
)

// NewKeys returns the first release of each key that 0.10 does not know, by its name.
func NewKeys() map[string]string {
	out := make(map[string]string)
	for i := range keys {
		if k := &keys[i]; k.Since != "" {
			out[k.Name] = k.Since
		}
	}
	return out
}

// KeysOf returns the names of the keys that a user may use.
func KeysOf(user Users) (names []string) {
	for i := range keys {
		if k := &keys[i]; k.Users&user != 0 {
			names = append(names, k.Name)
		}
	}
	return names
}

// Forbidden yields the keys of c that a user may not use, with their values.
func (c *Raw) Forbidden(user Users) iter.Seq2[*Key, conf.Value] {
	return func(yield func(*Key, conf.Value) bool) {
		for i := range keys {
			k := &keys[i]
			if k.Users&user != 0 {
				continue
			}
			if v := c.value(k); v.Set && !yield(k, v) {
				return
			}
		}
	}
}

func (k *Key) appliesTo(kind Kind) bool { return k.Kinds == nil || slices.Contains(k.Kinds, kind) }

// rawFields has the index of each field of [Raw], by its key.
var rawFields = func() map[string]int {
	out := make(map[string]int)
	for f := range reflect.TypeFor[Raw]().Fields() {
		if name := f.Tag.Get("yaml"); name != "-" {
			out[name] = f.Index[0]
		}
	}
	return out
}()

// value returns the value of a key. For a list, it only has a position, and is set.
func (c *Raw) value(k *Key) conf.Value {
	switch v := reflect.ValueOf(c).Elem().Field(rawFields[k.Name]).Addr().Interface().(type) {
	case *conf.Value:
		return *v
	case *conf.List:
		if len(*v) == 0 {
			return conf.Value{}
		}
		return conf.Value{Set: true, Pos: (*v)[0].Pos}
	case *conf.At[[]conf.At[RawStep]]:
		return conf.Value{Set: v.Set, Pos: v.Pos}
	}
	panic("checks: unsupported type of the key " + k.Name)
}
