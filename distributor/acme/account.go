package acme

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

// accountID identifies the key of an account. It cannot equal the identifier of a certificate, because host names contain no colon.
func accountID(a *distconf.ACME) string { return a.ID(accountPrefix + a.Email + ":" + a.KeyID) }

func newKey() (*ecdsa.PrivateKey, []byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	encoded, err := encodeKey(key)
	return key, encoded, err
}

// login returns the registered account, which all nodes share. It creates the account, or replaces a deactivated one. If
// verify is true, it also asks the server for the account's status.
func (m *Manager) login(ctx context.Context, o *order, verify bool) (acme.Account, error) {
	m.creating.Lock()
	defer m.creating.Unlock()
	id := accountID(o.from)
	e := m.entry(id)
	contactChanged := false
	if len(e.Key) == 0 { // the identifier contains the address, but a new address needs no new account
		e.Key = m.previousKey(o.from, true)
		contactChanged = e.Key != nil
	}
	key, err := decodeKey(e.Key)
	if err != nil { // stored before it is used, because the response to the registration may be lost
		if key, e.Key, err = newKey(); err != nil {
			return acme.Account{}, err
		}
		e.Unregistered = true
		m.update(id, func(x *Entry) { x.Key, x.Created, x.Unregistered = e.Key, time.Now().UnixNano(), true })
	}
	account, err := o.register(ctx, key, verify)
	if err == nil {
		o.updateContact(ctx, account, contactChanged)
	}
	switch {
	case err == nil && (e.Unregistered || contactChanged):
		m.offer(id, Entry{Key: e.Key, Created: time.Now().UnixNano(), Generation: e.Generation})
	case !e.Unregistered && unauthorized(err):
		return m.replaceAccount(ctx, o, e.Generation+1, err)
	case err != nil:
		return m.previousAccount(ctx, o, err)
	}
	return account, nil
}

// previousKey returns the key of the newest registered account at the server of a, or nil. If vacant is true, the account must have the
// same external binding, and no listener may use it.
func (m *Manager) previousKey(a *distconf.ACME, vacant bool) []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	if own := m.state[accountID(a)]; len(own.Key) > 0 && !own.Unregistered {
		return own.Key
	}
	var newest Entry
	used := m.ids()
	for id, e := range m.state {
		fits := !vacant || strings.HasSuffix(id, ":"+a.KeyID) && !slices.Contains(used, id)
		if fits && strings.HasPrefix(id, a.ID(accountPrefix)) && !e.Unregistered && e.created() > newest.created() {
			newest = e
		}
	}
	return newest.Key
}

// previousAccount returns an account that still works after a registration has failed, and otherwise the error of that registration.
func (m *Manager) previousAccount(ctx context.Context, o *order, why error) (acme.Account, error) {
	key, err := decodeKey(m.previousKey(o.from, false))
	if wait, _ := o.transport.demanded(); err != nil || wait > 0 {
		return acme.Account{}, why
	}
	account, err := o.client.GetAccount(ctx, acme.Account{PrivateKey: key})
	if err != nil {
		return account, why
	}
	o.log.Warn("failed to register an ACME account with the current settings; using the previous account", "error", why)
	return account, nil
}

// updateContact sends the configured address to the server if it has changed. A failure does not prevent orders.
func (o *order) updateContact(ctx context.Context, account acme.Account, changed bool) {
	contact := []string{"mailto:" + o.from.Email}
	if o.from.Email == "" || !changed && slices.Equal(account.Contact, contact) {
		return
	}
	update := acme.Account{PrivateKey: account.PrivateKey, Location: account.Location, Status: account.Status, Contact: contact}
	if _, err := o.client.UpdateAccount(ctx, update); err != nil {
		o.log.Warn("failed to change the email address of the ACME account", "error", err)
	}
}

// replaceAccount registers a new key. The previous one stays unless that succeeds, because why may have another cause.
func (m *Manager) replaceAccount(ctx context.Context, o *order, generation int, why error) (acme.Account, error) {
	key, encoded, err := newKey()
	if err != nil {
		return acme.Account{}, err
	}
	account, err := o.register(ctx, key, false)
	if err != nil {
		return account, fmt.Errorf("%w; a new account was rejected, too: %w", why, err)
	}
	m.offer(accountID(o.from), Entry{Key: encoded, Created: time.Now().UnixNano(), Generation: generation})
	m.o.Log.Warn("the ACME account is no longer valid; using a new one", "server", o.from.Directory, "reason", why)
	return account, nil
}

var errDeactivated = errors.New("the account is deactivated")

// unauthorized reports whether the server does not accept the account.
func unauthorized(err error) bool {
	e, ok := errors.AsType[acme.Problem](err)
	return errors.Is(err, errDeactivated) ||
		ok && (strings.HasSuffix(e.Type, ":unauthorized") || strings.HasSuffix(e.Type, ":accountDoesNotExist"))
}
