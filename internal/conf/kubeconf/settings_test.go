package kubeconf

import "testing"

func TestEmptyRestrictions(t *testing.T) {
	for text, refused := range map[string]bool{
		"node_selector: role=edge": false, "ranges: []": false, "node_selector:": true, `node_selector: ""`: true,
		"ranges: [{name: public, addresses: [192.0.2.1], auto_assign: null}]": true,
	} {
		c, err := Parse("", []byte(text))
		if err != nil || (Check("", []byte(text)) != nil) != refused {
			t.Fatalf("%s: got %v and %v", text, err, Check("", []byte(text)))
		}
		if len(c.Ranges) > 0 && c.Ranges[0].AutoAssign {
			t.Errorf("%s: any Service gets the addresses", text)
		}
	}
}
