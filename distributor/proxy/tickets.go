package proxy

import (
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"sync/atomic"

	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/textfile"
)

// ticketKeySize is the size of a key in bytes, as in the key files of nginx and HAProxy.
const ticketKeySize = 80

// maxTicketKeys is the maximum number of keys at a time.
const maxTicketKeys = 16

// ticketKeys has the session ticket keys of all https listeners. They can change at runtime, and survive a reload. Create one with
// newTicketKeys.
type ticketKeys struct {
	by     atomic.Pointer[tls.Config]
	source string // key file or pool from which the keys come
}

func newTicketKeys() *ticketKeys {
	k := new(ticketKeys)
	k.forget()
	return k
}

// forget replaces the keys with random ones, which only this process knows.
func (k *ticketKeys) forget() { k.by.Store(new(tls.Config)) }

// set sets the keys, which are concatenated in raw. Tickets are issued with the first key and accepted with all.
func (k *ticketKeys) set(raw []byte) error {
	n := len(raw) / ticketKeySize
	if n < 1 || n > maxTicketKeys || len(raw)%ticketKeySize != 0 {
		return fmt.Errorf("%d bytes instead of 1 to %d keys with %d random bytes each", len(raw), maxTicketKeys, ticketKeySize)
	}
	keys := make([][32]byte, n)
	for i := range keys {
		keys[i] = sha256.Sum256(raw[i*ticketKeySize : (i+1)*ticketKeySize])
	}
	c := new(tls.Config)
	c.SetSessionTicketKeys(keys)
	k.by.Store(c)
	return nil
}

// from reads the key file that f names, if any. If the source of the keys has changed, it starts with random keys.
func (k *ticketKeys) from(f *distconf.File) error {
	if path := f.TicketKeyFile; path != "" {
		b, err := textfile.ReadFile(path, textfile.MaxFile)
		if err != nil {
			return fmt.Errorf("session_tickets: %w", err)
		}
		if err := k.set(b); err != nil {
			return fmt.Errorf("session_tickets: %s contains %w", path, err)
		}
		k.source = path
	} else if k.source != f.TicketPool {
		k.forget()
		k.source = f.TicketPool
	}
	return nil
}

// use makes the connections of c use these keys.
func (k *ticketKeys) use(c *tls.Config) {
	c.WrapSession = func(s tls.ConnectionState, x *tls.SessionState) ([]byte, error) {
		return k.by.Load().EncryptTicket(s, x)
	}
	c.UnwrapSession = func(ticket []byte, s tls.ConnectionState) (*tls.SessionState, error) {
		return k.by.Load().DecryptTicket(ticket, s)
	}
}

// SetTicketKeys sets the session ticket keys of all https listeners for new connections. raw has 80 bytes per key. Tickets are issued with
// the first key.
func (p *Proxy) SetTicketKeys(raw []byte) error { return p.tickets.set(raw) }

// ReadTicketKeys reads the key file again, if there is one.
func (p *Proxy) ReadTicketKeys() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.tickets.from(p.site.file)
}
