package spec

import "testing"

func TestOmittedTimingSurvivesFormat(t *testing.T) {
	var specs []*Spec
	for check, want := range map[string]bool{"http": true, "{type: http, fall: 3}": false} {
		f, err := ParseSpec("", []byte("{vips: [192.0.2.10], services: [{address: 192.0.2.10, port: 80, pool: a, persistence: 10m, checks: "+
			check+"}]}"))
		if err != nil {
			t.Fatal(err)
		}
		again, err := ParseSpec("", f.Spec.Format())
		if err != nil || !again.Spec.Equal(&f.Spec) || again.Spec.Services[0].ToleratesShortFaults() != want {
			t.Errorf("%s: got %v for\n%s", check, err, f.Spec.Format())
		}
		specs = append(specs, &f.Spec)
	}
	if specs[0].Equal(specs[1]) || specs[0].Hash() != specs[1].Hash() {
		t.Error("the specifications must differ, but have the hash of earlier releases")
	}
}
