package secrettest

import (
	"testing"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/secrets"
)

func TestEverySecretKeyHasAMarker(t *testing.T) {
	missing := secrets.Keys()
	for _, text := range []string{Services, Distribution + ACMEListener, Director, LoadByHTTP, LoadByScript, Tickets} {
		document, err := conf.ExpandedTree([]byte(Mark(text)))
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range secrets.Find(document) {
			if Has(s.Text) {
				delete(missing, s.Path)
			}
		}
		hidden, _ := secrets.HideDocument(document)
		Search(t, "the document without secrets", hidden)
	}
	for path := range missing {
		t.Errorf("%s has no marker: add it to a configuration of this package", path)
	}
}
