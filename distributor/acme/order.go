package acme

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"golang.org/x/crypto/acme"

	"github.com/drover-lb/drover/distributor/config"
	"github.com/drover-lb/drover/internal/plaintext"
)

// Challenge is the response to a challenge. Every distributor must have it, because the ACME server may connect to any of them.
type Challenge struct {
	Name string `json:"name"`
	// For http-01: the last path segment and the content.
	Token string `json:"token,omitempty"`
	Text  string `json:"text,omitempty"`
	// For tls-alpn-01: a certificate and its key, in PEM format.
	Cert []byte `json:"cert,omitempty"`
	Key  []byte `json:"key,omitempty"`
}

// order obtains one certificate.
type order struct {
	name      string
	from      *config.ACME
	challenge config.Challenge
	replaces  string // see certIDOf; "": the server offers no renewal information
	transport *transport
	log       *slog.Logger
	placed    bool // a new order has been requested

	login    func(ctx context.Context, verify bool) (*acme.Client, error) // see [Manager.login]
	publish  func(context.Context, *Challenge)                            // makes all distributors respond to a challenge
	withdraw func(*Challenge)
}

// place requests a new order. If the server rejects the reference to the previous certificate, it tries again without it.
func (o *order) place(ctx context.Context, c *acme.Client) (*acme.Order, error) {
	o.placed = true
	directory, err := c.Discover(ctx)
	if key, ok := c.Key.(*ecdsa.PrivateKey); ok && err == nil && o.replaces != "" {
		o.transport.rewrite = func(r *http.Request) (*http.Request, error) {
			if r.Method != http.MethodPost || r.URL.String() != directory.OrderURL {
				return r, nil
			}
			return withReplaces(r, o.replaces, key)
		}
		x, err := c.AuthorizeOrder(ctx, acme.DomainIDs(o.name))
		o.transport.rewrite = nil
		wait, status := o.transport.demanded()
		if err == nil || wait > 0 || status == http.StatusTooManyRequests {
			return x, err
		}
	}
	return c.AuthorizeOrder(ctx, acme.DomainIDs(o.name))
}

// begin logs in and requests a new order.
func (o *order) begin(ctx context.Context) (c *acme.Client, x *acme.Order, err error) {
	for _, verify := range []bool{false, true} { // some servers report a deactivated account only here
		if c, err = o.login(ctx, verify); err != nil {
			return nil, nil, fmt.Errorf("failed to register an account: %w", err)
		}
		if x, err = o.place(ctx, c); err == nil {
			return c, x, nil
		}
		if wait, _ := o.transport.demanded(); wait > 0 || !unauthorized(err) {
			break
		}
	}
	return nil, nil, fmt.Errorf("the server rejected the order: %w", err)
}

// run returns a certificate with its chain, and its private key, in PEM format.
func (o *order) run(ctx context.Context) (cert, key []byte, err error) {
	c, x, err := o.begin(ctx)
	if err != nil {
		return nil, nil, err
	}
	for _, url := range x.AuthzURLs {
		if err := o.authorize(ctx, c, url); err != nil {
			return nil, nil, err
		}
	}
	if x, err = c.WaitOrder(ctx, x.URI); err != nil {
		return nil, nil, fmt.Errorf("the order failed: %w", err)
	}
	private, key, err := newKey()
	if err != nil {
		return nil, nil, err
	}
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{DNSNames: []string{o.name}}, private)
	if err != nil {
		return nil, nil, err
	}
	chain, _, err := c.CreateOrderCert(ctx, x.FinalizeURL, csr, true)
	// Some servers omit the Location header, which the library needs to wait, or the response was lost.
	if wait, status := o.transport.demanded(); err != nil && (wait == 0 || status < http.StatusBadRequest) {
		if y, later := c.WaitOrder(ctx, x.URI); later == nil && y.CertURL != "" {
			chain, err = c.FetchCert(ctx, y.CertURL, true)
		}
	}
	if err != nil {
		return nil, nil, fmt.Errorf("the server issued no certificate: %w", err)
	}
	return encodeChain(chain), key, nil
}

// register returns a client for the account of a key, which it creates if necessary. If verify is true, it checks the account's status.
func (o *order) register(ctx context.Context, key *ecdsa.PrivateKey, verify bool) (*acme.Client, error) {
	c := &acme.Client{Key: key, DirectoryURL: o.from.Directory, UserAgent: userAgent, HTTPClient: o.transport.client(), RetryBackoff: backoff}
	account := new(acme.Account)
	if o.from.Email != "" {
		account.Contact = []string{"mailto:" + o.from.Email}
	}
	if o.from.KeyID != "" {
		b, err := plaintext.ReadFile(o.from.KeyFile, plaintext.MaxFile)
		if err != nil {
			return nil, err
		}
		b, _ = plaintext.Decode(b) // other bytes are not base64url either
		key, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(strings.TrimSpace(string(b)), "="))
		if err != nil {
			return nil, fmt.Errorf("%s is not valid base64url: %w", o.from.KeyFile, err)
		}
		account.ExternalAccountBinding = &acme.ExternalAccountBinding{KID: o.from.KeyID, Key: key}
	}
	if _, err := c.Register(ctx, account, acme.AcceptTOS); err != nil && !errors.Is(err, acme.ErrAccountAlreadyExists) {
		return nil, err
	}
	if !verify {
		return c, nil
	}
	account, err := c.GetReg(ctx, "")
	if err == nil && (account.Status == acme.StatusDeactivated || account.Status == acme.StatusRevoked) {
		err = errDeactivated
	}
	return c, err
}

// authorize proves control of the name to the server.
func (o *order) authorize(ctx context.Context, c *acme.Client, url string) error {
	z, err := c.GetAuthorization(ctx, url)
	if err != nil || z.Status == acme.StatusValid {
		return err
	}
	for _, x := range z.Challenges {
		if x.Type != string(o.challenge) {
			continue
		}
		withdraw, err := o.present(ctx, c, x.Token)
		defer withdraw()
		if err != nil {
			return fmt.Errorf("failed to prepare %s: %w", x.Type, err)
		}
		if _, err := c.Accept(ctx, x); err != nil {
			return fmt.Errorf("the server rejected the response to %s: %w", x.Type, err)
		}
		if _, err := c.WaitAuthorization(ctx, z.URI); err != nil {
			return fmt.Errorf("%s failed: %w", x.Type, err)
		}
		return nil
	}
	return fmt.Errorf("the server does not offer %s", o.challenge)
}

// present publishes the response to a challenge. The caller must call withdraw, also after an error.
func (o *order) present(ctx context.Context, c *acme.Client, token string) (withdraw func(), err error) {
	if o.challenge == config.DNS01 {
		return o.presentRecord(ctx, c, token)
	}
	response, err := o.respond(c, token)
	if err != nil {
		return func() {}, err
	}
	o.publish(ctx, response)
	return func() { o.withdraw(response) }, nil
}

// cleanupTimeout limits the removal of a record after the order was cancelled, because a shutdown waits for it.
const cleanupTimeout = 5 * time.Second

func (o *order) presentRecord(ctx context.Context, c *acme.Client, token string) (withdraw func(), err error) {
	value, err := c.DNS01ChallengeRecord(token)
	if err != nil {
		return func() {}, err
	}
	withdraw = func() {
		cleanup, cancel := context.WithCancel(context.WithoutCancel(ctx))
		defer cancel()
		defer context.AfterFunc(ctx, func() { time.AfterFunc(cleanupTimeout, cancel) })()
		if err := changeRecord(cleanup, o.from.DNS, recordOf(o.name), value, false); err != nil {
			o.log.Warn("failed to remove the TXT record of a challenge", "error", err)
		}
	}
	if err := changeRecord(ctx, o.from.DNS, recordOf(o.name), value, true); err != nil {
		return withdraw, err
	}
	select {
	case <-time.After(o.from.DNS.Delay):
	case <-ctx.Done():
	}
	return withdraw, context.Cause(ctx)
}

func (o *order) respond(c *acme.Client, token string) (*Challenge, error) {
	x := &Challenge{Name: o.name}
	var err error
	if o.challenge == config.HTTP01 {
		x.Token = token
		x.Text, err = c.HTTP01ChallengeResponse(token)
		return x, err
	}
	pair, err := c.TLSALPN01ChallengeCert(token, o.name)
	if err == nil {
		x.Cert = encodeChain(pair.Certificate)
		x.Key, err = encodeKey(pair.PrivateKey)
	}
	return x, err
}

func encodeChain(chain [][]byte) (out []byte) {
	for _, der := range chain {
		out = append(out, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	return out
}

func encodeKey(key crypto.PrivateKey) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}

func decodeKey(b []byte) (*ecdsa.PrivateKey, error) {
	block, _ := pem.Decode(b)
	if block == nil {
		return nil, errors.New("the account key is not in PEM format")
	}
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if k, ok := key.(*ecdsa.PrivateKey); ok {
		return k, nil
	}
	return nil, fmt.Errorf("the account key has type %T instead of ECDSA: %w", key, err)
}
