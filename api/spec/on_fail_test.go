package spec

import "testing"

func TestWrittenRemove(t *testing.T) {
	hashes := make(map[string]bool)
	for health, keeps := range map[string]bool{"{}": true, "{on_fail: remove}": false} {
		text := "{vips: [192.0.2.1], services: [{address: 192.0.2.1, port: 22, pool: p, checks: tcp, health: " + health + "}]}"
		f, err := ParseSpec("", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		saved, err := ParseSpec("", f.Spec.Format())
		if err != nil || saved.Spec.Services[0].KeepsRejecting() != keeps {
			t.Errorf("%s is saved as (%v):\n%s", health, err, f.Spec.Format())
		}
		hashes[f.Spec.Hash()] = true
	}
	if len(hashes) != 1 {
		t.Error("the hash differs from that of earlier releases")
	}
}
