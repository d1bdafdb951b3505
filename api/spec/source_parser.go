package spec

import (
	"bytes"
	"sync"

	"github.com/drover-lb/drover/internal/conf"
)

// SourceParser parses successive versions of a source. If only the real servers that its services share through aliases have changed, as
// when a node joins Kubernetes, it validates all services but decodes only these servers. The zero value is ready for concurrent use.
type SourceParser struct {
	mu      sync.Mutex
	content []byte
	raw     *rawFile // decoded from content; nil unless that may have aliases, and has no errors or warnings
}

// Parse returns the same as [ParseSource]. The caller must no longer modify content.
func (p *SourceParser) Parse(name string, content []byte, within *Source) (*File, error) {
	f, err := p.parse(name, content, within)
	if err == nil && hasLeadingComment(content, resetComment) {
		for i := range f.Spec.Services {
			if h := &f.Spec.Services[i].Health; h.OnFail == WeightZero {
				h.OnFail = RemoveIfLost
			}
		}
	}
	return f, err
}

// resetComment gives the services with on_fail: weight_0 the value remove_if_lost. Stored sources have it.
const resetComment = "# drover-weight-0: remove_if_lost\n"

func hasLeadingComment(content []byte, comment string) bool {
	for line := range bytes.Lines(content) {
		if line[0] != '#' || string(line) == comment {
			return line[0] == '#'
		}
	}
	return false
}

func (p *SourceParser) parse(name string, content []byte, within *Source) (*File, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if f := p.parseServers(name, content, within); f != nil {
		p.content = content
		return f, nil
	}
	p.content, p.raw = nil, nil
	r, raw, err := decodeSource(name, content)
	if err != nil {
		return nil, err
	}
	f, err := readSource(name, r, raw, within)
	if err == nil && len(f.Warnings) == 0 && bytes.Contains(content, []byte(": *")) {
		p.content, p.raw = content, raw
	}
	return f, err
}

// parseServers returns nil if the whole content must be parsed, which includes all content with errors or warnings.
func (p *SourceParser) parseServers(name string, content []byte, within *Source) *File {
	if p.raw == nil {
		return nil
	}
	lists := make([]*conf.At[[]conf.At[rawServer]], len(p.raw.Services.V))
	for i := range lists {
		lists[i] = &p.raw.Services.V[i].V.RealServers
	}
	r := conf.UpdateSharedLists(p.content, content, lists)
	if r == nil {
		return nil
	}
	if f, err := readSource(name, r, p.raw, within); err == nil && len(f.Warnings) == 0 {
		return f
	}
	return nil
}
