package edit

import (
	"bytes"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/internal/outline"
	"github.com/drover-lb/drover/ipvs"
)

// ApplyToService is like [Apply] for changes that read and modify no other service than r, in a valid document. It usually parses only
// that service; the result then has no Spec. The changes may be called twice. With the zero Ref, they may concern any service.
func ApplyToService(text []byte, r Ref, changes ...Change) (*Result, error) {
	if out := applyToExcerpt(text, r, changes); out != nil {
		return out, nil
	}
	return Apply(text, changes...)
}

// applyToExcerpt applies changes to the services that may be r. It returns nil if the rest of the document could affect the result, and
// after an error, whose message may depend on the other services.
func applyToExcerpt(text []byte, r Ref, changes []Change) *Result {
	if r == (Ref{}) {
		return nil
	}
	doc := outline.Of(text)
	if doc == nil {
		return nil
	}
	part := r.candidates(doc)
	if len(part) == 0 {
		return nil
	}
	var before spec.Spec
	remember := func(s *spec.Spec) error {
		before = s.Clone()
		return nil
	}
	out, err := Apply(part.Text(doc), append([]Change{remember}, changes...)...)
	if err != nil || out.Rewritten || !r.isExactlyIn(&before) || !slices.EqualFunc(before.Services, out.Spec.Services, sameIdentity) {
		return nil
	}
	changed := outline.Of(out.Text)
	if changed == nil || !changed.SameFrame(doc) || len(changed.Services) != len(part) {
		return nil
	}
	for j, i := range part {
		doc.Services[i] = changed.Services[j]
	}
	for i, w := range out.Warnings {
		out.Warnings[i] = part.Place(w)
	}
	return &Result{Text: doc.Text(), Warnings: out.Warnings}
}

// candidates returns the services whose text contains the name of r, or its mark, or its address and port.
func (r Ref) candidates(doc *outline.Outline) (out outline.Excerpt) {
	words := []string{r.Name}
	at, err := netip.ParseAddrPort(r.Name[strings.IndexByte(r.Name, ' ')+1:]) // a default name, such as "TCP 192.0.2.10:80"
	if err != nil {
		at = netip.AddrPortFrom(r.Key.Addr, r.Key.Port)
	}
	if r.Key.FWMark != 0 {
		words = []string{strconv.FormatUint(uint64(r.Key.FWMark), 10)}
	} else if at.IsValid() {
		words = []string{strconv.Itoa(int(at.Port())), at.Addr().String()}
	}
	for i, text := range doc.Services {
		if !slices.ContainsFunc(words, func(w string) bool { return !containsWord(text, w) }) {
			out = append(out, i)
		}
	}
	return out
}

// containsWord reports whether text contains word without a letter or digit after it.
func containsWord(text []byte, word string) bool {
	for word != "" {
		_, rest, found := bytes.Cut(text, []byte(word))
		if !found {
			break
		}
		if len(rest) == 0 || (rest[0] < '0' || rest[0] > '9') && (rest[0] < 'a' || rest[0] > 'z') {
			return true
		}
		text = rest
	}
	return false
}

// isExactlyIn reports whether r identifies a service of s by a property that is unique in any document. The key of a service with several
// ports is not: it depends on the firewall marks of the others.
func (r Ref) isExactlyIn(s *spec.Spec) bool {
	svc, err := r.Find(s)
	switch {
	case err != nil || svc.MultiPort():
		return false
	case r.Key != (ipvs.Key{}):
		return svc.Key == r.Key
	}
	return svc.Name == r.Name || svc.FWMark == 0 && svc.Key.String() == r.Name
}

// sameIdentity reports whether two services have the same properties that other parts of a document can refer to or conflict with.
func sameIdentity(a, b spec.Service) bool {
	sameAddress := a.Key == b.Key && a.Ports == b.Ports
	return sameAddress && a.Name == b.Name && a.SamePools(&b)
}
