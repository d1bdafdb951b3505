package cluster

import (
	"bytes"
	"context"
	"crypto/cipher"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/memberlist"

	"github.com/drover-lb/drover/internal/conf/keyring"
)

// ring wraps memberlist's keyring, and stores the keys in a file.
type ring struct {
	ring    *memberlist.Keyring
	file    string
	ciphers atomic.Pointer[[]cipher.AEAD] // of keys

	mu   sync.Mutex // guards everything below, and every change of ring
	keys [][]byte   // the keys of ring; never modified in place
}

func newKeyring(keys [][]byte, file string) (*ring, error) {
	k := &ring{file: file}
	if file != "" {
		keyring.RemoveLeftovers(file)
	}
	for _, key := range keys {
		k.keys = append(k.keys, bytes.Clone(key))
	}
	var primary []byte
	if len(k.keys) > 0 {
		primary = k.keys[0]
	}
	ciphers, err := newCiphers(k.keys)
	if err != nil {
		return nil, err
	}
	k.ciphers.Store(&ciphers)
	k.ring, err = memberlist.NewKeyring(k.keys, primary)
	return k, err
}

var errNoKeys = errors.New("the cluster is insecure: it has no keys")

func (k *ring) fingerprints() []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return fingerprints(k.keys)
}

func fingerprints(keys [][]byte) []string {
	out := make([]string, len(keys))
	for i, key := range keys {
		out[i] = keyring.Fingerprint(key)
	}
	return out
}

func (k *ring) index(fp string) int {
	return slices.IndexFunc(k.keys, func(key []byte) bool { return keyring.Fingerprint(key) == fp })
}

// set writes the file, then applies f to the ring.
func (k *ring) set(keys [][]byte, f func() error) error {
	ciphers, err := newCiphers(keys)
	if err != nil {
		return err
	}
	if k.file != "" {
		if err := keyring.WriteFile(k.file, keys); err != nil {
			return err
		}
	}
	if err := f(); err != nil {
		return err
	}
	k.keys = keys
	k.ciphers.Store(&ciphers)
	return nil
}

func (k *ring) add(key []byte) error {
	if err := keyring.Check(key); err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	switch {
	case len(k.keys) == 0:
		return errNoKeys
	case k.index(keyring.Fingerprint(key)) >= 0:
		return nil
	case len(k.keys) >= keyring.MaxKeys:
		return fmt.Errorf("already has %d keys: remove one first", len(k.keys))
	}
	return k.set(append(slices.Clone(k.keys), key), func() error { return k.ring.AddKey(key) })
}

func (k *ring) use(fp string) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	i := k.index(fp)
	if i < 0 {
		return fmt.Errorf("does not have the key %s", fp)
	}
	if i == 0 {
		return nil
	}
	keys := slices.Clone(k.keys)
	keys[0], keys[i] = keys[i], keys[0]
	return k.set(keys, func() error { return k.ring.UseKey(keys[0]) })
}

func (k *ring) remove(fp string) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	switch i := k.index(fp); {
	case i < 0:
		return nil
	case i == 0:
		return fmt.Errorf("the key %s is in use: use another first", fp)
	default: // the last one: there are at most two
		key := k.keys[i]
		return k.set(slices.Delete(slices.Clone(k.keys), i, i+1), func() error { return k.ring.RemoveKey(key) })
	}
}

// KeyState is the response of a node about its keys.
type KeyState struct {
	Node string
	Keys []string // fingerprints after the operation, starting with the key in use
	Err  error    // no response, or the operation failed
}

const kindKeys = 0xff

// Operations on keys, the first byte of a request of kindKeys. It is followed by the key for opAdd, and by the
// fingerprint for opUse and opRemove. The reply contains the fingerprints, separated by spaces.
const (
	opList byte = iota
	opAdd
	opUse
	opRemove
)

func (n *Node) serveKeys(_ context.Context, from string, b []byte) ([]byte, error) {
	if len(b) == 0 {
		return nil, errors.New("malformed request")
	}
	var err error
	switch op, arg := b[0], b[1:]; op {
	case opList:
	case opAdd:
		err = n.keys.add(bytes.Clone(arg))
	case opUse:
		err = n.keys.use(string(arg))
	case opRemove:
		err = n.keys.remove(string(arg))
	default:
		err = errors.New("unknown operation on keys")
	}
	if err != nil {
		return nil, err
	}
	if b[0] != opList {
		n.log.Info("keys changed", "by", from, "keys", n.keys.fingerprints())
	}
	return []byte(strings.Join(n.keys.fingerprints(), " ")), nil
}

// requestKeys sends an operation on keys to every live member and then to this node. If names is not empty, only those members and this node receive it.
func (n *Node) requestKeys(ctx context.Context, op byte, arg []byte, names []string) ([]KeyState, error) {
	var out []KeyState
	for _, m := range n.Members() {
		if m.State == Alive && m.Name != n.opt.Name && (len(names) == 0 || slices.Contains(names, m.Name)) {
			out = append(out, KeyState{Node: m.Name})
		}
	}
	request := func(s *KeyState) {
		b, err := n.Request(ctx, s.Node, kindKeys, append([]byte{op}, arg...))
		s.Keys, s.Err = strings.Fields(string(b)), err
	}
	var wg sync.WaitGroup
	gate := make(chan struct{}, maxSends/2)
	for i := range out {
		gate <- struct{}{}
		wg.Go(func() { request(&out[i]); <-gate })
	}
	wg.Wait()
	self := KeyState{Node: n.opt.Name}
	request(&self)
	out = append(out, self)
	slices.SortFunc(out, func(a, b KeyState) int { return strings.Compare(a.Node, b.Node) })
	var errs []error
	for _, s := range out {
		if s.Err != nil {
			errs = append(errs, fmt.Errorf("node %s: %w", s.Node, s.Err))
		}
	}
	return out, errors.Join(errs...)
}

// Keys returns the keys of every live member. The error joins the errors of individual nodes.
func (n *Node) Keys(ctx context.Context) ([]KeyState, error) {
	return n.requestKeys(ctx, opList, nil, nil)
}

// AddKeyTo adds a key, given in base64, on every live member, so that all can decrypt messages with it. With names, it only adds the key on
// this node and those, so that others, such as an uninvited node, do not learn it. If a named node is not alive, the error is an
// [ErrUnchanged].
func (n *Node) AddKeyTo(ctx context.Context, key string, names []string) ([]KeyState, error) {
	b, err := keyring.Parse(key)
	if err != nil {
		return nil, err
	}
	if err := n.checkAlive(names); err != nil {
		return nil, err
	}
	return n.requestKeys(ctx, opAdd, b, names)
}

func (n *Node) checkAlive(names []string) error {
	for _, name := range names {
		if m, ok := n.Member(name); !ok || m.State != Alive {
			return fmt.Errorf("%w: %q is not the name of a live node", ErrUnchanged, name)
		}
	}
	return nil
}

// ErrUnchanged means that a change of keys was rejected before any member applied it.
var ErrUnchanged = errors.New("nothing was changed")

// UseKeyOn makes every live member encrypt with a key, given in base64 or by its fingerprint. If one does not have it, the error is an
// [ErrUnchanged]. With names, it only concerns this node and those, and other nodes that lack the key lose contact with the cluster.
func (n *Node) UseKeyOn(ctx context.Context, key string, names []string) ([]KeyState, error) {
	return n.change(ctx, opUse, key, names, "the key %s is missing on %s: add it first",
		func(s KeyState, fp string) bool { return slices.Contains(s.Keys, fp) })
}

// RemoveKeyFrom removes a key, given in base64 or by its fingerprint, from every live member. If one of them encrypts with it, or none has
// it, the error is an [ErrUnchanged]. With names, it only concerns this node and those.
func (n *Node) RemoveKeyFrom(ctx context.Context, key string, names []string) ([]KeyState, error) {
	return n.change(ctx, opRemove, key, names, "the key %s is in use on %s: use another first",
		func(s KeyState, fp string) bool { return len(s.Keys) == 0 || s.Keys[0] != fp })
}

// change applies an operation if may allows it on all live members. Otherwise it returns an error with the text refusal, formatted with the
// key and the members that prevent the operation.
func (n *Node) change(ctx context.Context, op byte, key string, names []string, refusal string, may func(KeyState, string) bool) ([]KeyState, error) {
	fp := key
	if !isFingerprint(key) {
		b, err := keyring.Parse(key)
		if err != nil {
			return nil, err
		}
		fp = keyring.Fingerprint(b)
	}
	if err := n.checkAlive(names); err != nil {
		return nil, err
	}
	states, err := n.requestKeys(ctx, opList, nil, names)
	if err != nil {
		return states, fmt.Errorf("%w: %w", ErrUnchanged, err)
	}
	var against []string
	found := false
	for _, s := range states {
		if !may(s, fp) {
			against = append(against, s.Node)
		}
		found = found || slices.Contains(s.Keys, fp)
	}
	switch {
	case !found:
		return states, fmt.Errorf("%w: no node has the key %s", ErrUnchanged, fp)
	case len(against) > 0:
		return states, fmt.Errorf("%w: "+refusal, ErrUnchanged, fp, strings.Join(against, ", "))
	}
	return n.requestKeys(ctx, op, []byte(fp), names)
}

func isFingerprint(s string) bool {
	return len(s) == 16 && strings.Trim(s, "0123456789abcdef") == ""
}
