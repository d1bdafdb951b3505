package commands

import (
	"net/http"
	"strings"
	"testing"
)

// The output lists the directors that stored a change, and those that cannot use it.
func TestChangeThatSomeDirectorsCannotUse(t *testing.T) {
	const unfit = `"unfit":{"d2":"its own file has no bgp:"}`
	for answer, want := range map[string]string{
		`{"version":"7.4","stored":["d1","d2"],` + unfit + `}`: "version 7.4 is on 2 of 2 directors: d1, d2\n  d2 does not use it: its own file has no bgp:\n",
		`{"version":"7.4","unchanged":true,` + unfit + `}`:     "unchanged: version 7.4 is the same\n  d2 does not use it: its own file has no bgp:\n",
		`{"plan":"# nothing to do\n",` + unfit + `}`:           "# nothing to do\n# d2 would not use it: its own file has no bgp:\n",
	} {
		t.Setenv("DROVER_DIRECTOR", newDirector(t, http.StatusOK, answer).url)
		if status, out, errs := drover(t.Context(), "vips: []\nservices: []\n", "apply", "-f", "-"); status != 0 || out != want || errs != "" {
			t.Errorf("%s: exit status %d, %q\ngot\n%s\nwant\n%s", answer, status, errs, out, want)
		}
	}
}

func TestApplyPrintsNoSecretIntoAPipe(t *testing.T) {
	const line = `"+ web: check: {type: script, command: [/bin/check, hunter2]}"`
	for _, answer := range []string{`{"version":"7.4","changes":[` + line + `]}`, `{"plan":` + line + `}`} {
		t.Setenv("DROVER_DIRECTOR", newDirector(t, http.StatusOK, answer).url)
		for _, format := range []string{"text", "json"} {
			_, out, _ := drover(t.Context(), "vips: []\nservices: []\n", "apply", "-f", "-", "-o", format)
			if strings.Contains(out, "hunter2") || !strings.Contains(out, "/bin/check") {
				t.Errorf("the output is %s", out)
			}
		}
	}
}
