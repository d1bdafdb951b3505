package shortcut

import "testing"

func TestMissingSettingIsNotSet(t *testing.T) {
	if isSet("no_such_setting") {
		t.Error("a setting that the kernel lacks is set")
	}
}
