package distconf

import (
	"errors"
	"testing"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// Parse must reject a file with located errors, or return a File whose references are all valid.
func FuzzParse(f *testing.F) {
	f.Add(filetest.Read(f, "testdata/large.yaml"))
	f.Add(example)
	f.Add("listeners: [{address: '::', port: 80}]\npools: [{name: a, checks: {type: http, status: []}}]\nroutes: [{pool: a, path: [{regexp: '('}]}]")
	f.Add("cluster: {name: l1}\nroutes: {}")
	f.Fuzz(func(t *testing.T, in string) {
		if len(in) > 1<<14 {
			return
		}
		for _, read := range []func(string, []byte) (*File, error){Parse, ParseShared} {
			file, err := read("f.yaml", []byte(in))
			var es conf.Errors
			if err != nil {
				if !errors.As(err, &es) || len(es) == 0 {
					t.Errorf("unexpected error type: %v", err)
				}
				continue
			}
			for i := range file.Routes {
				r := &file.Routes[i]
				if r.Redirect == nil && r.Answer == nil && (r.Pool < 0 || r.Pool >= len(file.Pools)) {
					t.Errorf("route %d leads to pool %d of %d", i, r.Pool, len(file.Pools))
				}
				for _, l := range r.Listeners {
					if l < 0 || l >= len(file.Listeners) {
						t.Errorf("route %d is for listener %d of %d", i, l, len(file.Listeners))
					}
				}
			}
			for i := range file.Pools {
				for _, s := range file.Pools[i].Servers {
					if s.Socket == "" && (!s.Address.IsValid() || s.Address.Port() == 0) || s.Weight < 0 {
						t.Errorf("pool %d has the server %+v", i, s)
					}
				}
			}
		}
	})
}
