package spec

import (
	"fmt"
	"testing"
)

func TestSharedVIPs(t *testing.T) {
	const (
		text = "{vips: [192.0.2.1, 192.0.2.2], services: [{name: web, address: 192.0.2.1, port: 80, %s}, {name: db, port: 5432, %s}]}"
		same = "address: 192.0.2.1, "
		nat  = "forwarding: masquerade, "
	)
	for _, tc := range []struct {
		web, db string
		shared  bool
	}{
		{"pool: web", same + "pool: db", true},
		{"pool: web", same + "pool: web", false},
		{"pool: web", "address: 192.0.2.2, pool: db", false},
		{"pool: web", same + "real_servers: [10.0.0.1]", true},
		{"real_servers: [10.0.0.1, 10.0.0.2]", same + "real_servers: [10.0.0.2, 10.0.0.1]", false},
		{"real_servers: [10.0.0.1, 10.0.0.2]", same + "real_servers: [10.0.0.2]", true},
		{"real_servers: [10.0.0.1]", same + nat + "real_servers: [10.0.0.2]", true},
		{nat + "real_servers: [10.0.0.1]", same + nat + "real_servers: [10.0.0.2]", false},
	} {
		f, err := ParseSpec("", fmt.Appendf(nil, text, tc.web, tc.db))
		if err != nil {
			t.Fatal(err)
		}
		want := "[]"
		if tc.shared {
			want = "[the services web, db share 192.0.2.1, but have different real servers]"
		}
		if got := fmt.Sprint(f.Spec.SharedVIPs()); got != want || len(f.Warnings) > 0 {
			t.Errorf("%v: got %s, and the warnings %v", tc, got, f.Warnings)
		}
	}
}
