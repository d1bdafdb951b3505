package distconf

import "testing"

func TestExampleFiles(t *testing.T) {
	for _, path := range []string{"../../../packaging/distributor.yaml", "testdata/large.yaml"} {
		f, err := Load(path)
		if err != nil {
			t.Fatal(err)
		}
		if f.Warnings != nil {
			t.Errorf("warnings:\n%v", f.Warnings)
		}
	}
}
