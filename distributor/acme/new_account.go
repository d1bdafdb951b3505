package acme

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/mholt/acmez/v3/acme"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

var errLeaked = errors.New("an operator has deactivated it")

// ReplaceAccounts deactivates all accounts whose keys this node has for the servers in use, and registers new ones. It returns the
// directories of these servers. Deactivation comes first, so that a failure can be repeated, and the next order registers what is missing.
func (m *Manager) ReplaceAccounts(ctx context.Context) (directories []string, err error) {
	m.creating.Lock()
	defer m.creating.Unlock()
	accounts := m.accountsInUse()
	var logins []*order
	for _, id := range slices.Sorted(maps.Keys(accounts)) {
		o := &order{from: accounts[id], log: m.o.Log}
		o.transport, err = newTransport(o.from)
		if err != nil {
			return nil, err
		}
		defer o.transport.CloseIdleConnections()
		o.client = o.transport.client(o.from)
		for _, key := range m.accountKeys(o.from) {
			if err := o.deactivate(ctx, key); err != nil {
				return nil, fmt.Errorf("failed to deactivate an account at %s, so try again: %w", o.from.Directory, err)
			}
		}
		logins = append(logins, o)
	}
	for _, o := range logins {
		if _, err := m.replaceAccount(ctx, o, m.entry(accountID(o.from)).Generation+1, errLeaked); err != nil {
			return nil, fmt.Errorf("the account at %s: %w; if the CA requires a binding, get a new one for eab", o.from.Directory, err)
		}
		directories = append(directories, o.from.Directory)
	}
	return slices.Compact(directories), nil
}

// accountsInUse returns the settings of the accounts that listeners use, by identifier.
func (m *Manager) accountsInUse() map[string]*distconf.ACME {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := map[string]*distconf.ACME{}
	for _, w := range m.wants {
		out[accountID(w.from)] = w.from
	}
	return out
}

// accountKeys returns the keys of all accounts at the server of a, including those of earlier settings.
func (m *Manager) accountKeys(a *distconf.ACME) (keys [][]byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, e := range m.state {
		if strings.HasPrefix(id, a.ID(accountPrefix)) && len(e.Key) > 0 {
			keys = append(keys, e.Key)
		}
	}
	return keys
}

// deactivate ends the account of a key for good (RFC 8555, section 7.3.6), unless the server no longer accepts that key.
func (o *order) deactivate(ctx context.Context, encoded []byte) error {
	key, err := decodeKey(encoded)
	if err != nil {
		return err
	}
	account, err := o.client.GetAccount(ctx, acme.Account{PrivateKey: key})
	if err == nil {
		_, err = o.client.UpdateAccount(ctx, acme.Account{PrivateKey: key, Location: account.Location, Status: acme.StatusDeactivated})
	}
	if unauthorized(err) {
		return nil
	}
	return err
}
