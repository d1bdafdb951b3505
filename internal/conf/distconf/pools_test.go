package distconf

import "testing"

func TestDefaultsThatDependOnOtherKeys(t *testing.T) {
	for keys, want := range map[string]struct {
		factor     int
		failClosed bool
	}{
		"hash: client":                            {factor: NoBalanceLimit},
		"hash: {by: cookie, name: a}":             {factor: NoBalanceLimit},
		"hash: {by: header, name: a}":             {factor: NoBalanceLimit},
		"hash: {by: client, balance_factor: 150}": {factor: 150},
		"hash: path":                              {factor: DefaultBalanceFactor},

		"checks: http": {},
		"checks: [tcp, {type: http, selects_role: true}]":              {failClosed: true},
		"checks: {type: http, selects_role: true}, fail_closed: false": {},
	} {
		f, err := Parse("f", []byte("{listeners: [{address: 0.0.0.0, port: 80}], routes: [{pool: a}], "+
			"pools: [{name: a, real_servers: ['10.0.0.1:80'], "+keys+"}]}"))
		if err != nil {
			t.Fatal(err)
		}
		if p := &f.Pools[0]; p.Hash.Factor != want.factor || p.FailClosed != want.failClosed {
			t.Errorf("%s: got the factor %d and fail_closed %t", keys, p.Hash.Factor, p.FailClosed)
		}
	}
}
