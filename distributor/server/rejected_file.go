package server

import (
	"time"

	"github.com/drover-lb/drover/distributor/proxy"
	"github.com/drover-lb/drover/distributor/server/configcheck"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/daemon/process"
)

// incompleteFile is a valid configuration that was rejected because of a file that it names, such as a certificate.
type incompleteFile struct {
	file      *distconf.File
	signature process.Signature
	next      time.Time // of the next attempt
}

func checkNamedFiles(f *distconf.File) error {
	if err := proxy.Check(f); err != nil {
		return err
	}
	return configcheck.Damage(f)
}

// loadFile reads and validates the configuration file, whose current version has the signature.
func (s *site) loadFile(signature process.Signature) (*distconf.File, error) {
	s.incomplete = nil
	f, err := distconf.Load(s.Config)
	if err == nil {
		err = f.Warnings.Refusal()
	}
	if err != nil {
		return nil, err
	}
	if err := checkNamedFiles(f); err != nil {
		s.incomplete = &incompleteFile{file: f, signature: signature}
		return nil, err
	}
	return f, nil
}

// rejectFile reports that a change of the configuration file is not in effect.
func (s *site) rejectFile(why string, err error) {
	s.invalid = err.Error()
	s.Log.Error("configuration rejected, the previous one stays in effect", "why", why, "error", err)
	s.events.Add(admin.Event{Kind: "reload", Level: "error", Text: "the changed file is rejected: " + s.invalid})
	s.publishState()
}

// retryIncompleteFile repeats a rejected reload once the files are valid. A later edit needs a reload of its own.
func (s *site) retryIncompleteFile() {
	x, began := s.incomplete, time.Now()
	if x == nil || began.Before(x.next) || process.SignatureOf(s.Config) != x.signature {
		return
	}
	if err := checkNamedFiles(x.file); err != nil {
		s.invalid, x.next = err.Error(), began.Add(20*time.Since(began)) // a site can have thousands of certificates
		return
	}
	s.reload("the files that it names are now valid")
}
