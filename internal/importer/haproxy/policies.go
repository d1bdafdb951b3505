package haproxy

import (
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/internal/importer/site"
)

// errorPages returns the files that a proxy sends with errors.
func (t *translator) errorPages(s *section) string {
	var pages []site.Pair
	for _, l := range s.all("errorfile") {
		status, err := strconv.Atoi(l.word(1))
		if err != nil || status < 400 {
			l.st.Missing("only errors have pages")
			continue
		}
		l.st.Done("")
		path := l.word(2)
		if !filepath.IsAbs(path) {
			path = filepath.Join(t.root, path)
		}
		pages = append(slices.DeleteFunc(pages, func(p site.Pair) bool { return p.Key == l.word(1) }), site.Pair{Key: l.word(1), Value: site.Quote(path)})
	}
	if pages == nil {
		return ""
	}
	return site.Mapping(pages...)
}

// compression returns which responses of a backend are compressed.
func (t *translator) compression(b *section) string {
	for _, s := range []*section{b, t.front} {
		algorithms := s.last("compression", "algo")
		if algorithms == nil {
			algorithms = s.last("compression", "algo-res")
		}
		if algorithms == nil {
			continue
		}
		if !slices.Contains(algorithms.words, "gzip") {
			algorithms.st.Close("gzip is used: deflate has two meanings")
		}
		algorithms.st.Done("")
		s.last("compression", "offload").done("a response that is compressed already stays so")
		s.last("compression", "direction").done("")
		pairs := []site.Pair{{Key: "algorithms", Value: "[gzip]"}}
		types := s.last("compression", "type")
		if types == nil {
			types = s.last("compression", "type-res")
		}
		list := []string{"'*/*'"}
		if types != nil {
			types.st.Done("")
			list = nil
			for _, w := range types.words[2:] {
				if strings.HasSuffix(w, "/") {
					w += "*"
				}
				if !packed.MatchString(w) {
					list = append(list, site.Quote(w))
				}
			}
		}
		return site.Mapping(append(pairs, site.Pair{Key: "types", Value: "[" + strings.Join(list, ", ") + "]"}, site.Pair{Key: "min_size", Value: "0"})...)
	}
	return ""
}

// packed are content types that a distributor never compresses, as they are compressed already.
var packed = regexp.MustCompile(`^(image/(jpeg|png|gif|webp|avif|x-icon|vnd\.microsoft\.icon|\*)|video/|audio/|font/woff|application/(zip|gzip|x-gzip|x-7z|x-rar|font-woff))`)
