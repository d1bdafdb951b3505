package layout

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// guarantees has the tests of each row of docs/security.md.
var guarantees = map[string][]string{
	"gossip":   {"cluster TestUnknownSendersAreRejected", "cluster TestReplay"},
	"new keys": {"controller/server/apiserver TestKeysForInvitedNodesOnly", "cli/commands TestNewKeyGoesToConfirmedNodes"},
	"sockets":  {"api/apisocket TestSocket", "internal/access/origin TestProtectSocket"},
	"direct return": {"realserver/splice TestSocketAdmitsOnlyDistributors",
		"realserver/splice TestOnlyOwnSilentSocketsAreAccepted",
		"realserver/splice TestOnlyLegitimateAddressesAreTranslated"},
	"the page":      {"api/web TestPublicRequests", "api/web TestPermissions", "internal/access/origin TestOwn"},
	"removed users": {"api/web TestPermissions"},
	"busy clients":  {"api/web TestSlowRequestsOfOneClient", "api/web TestStreamsOfOneClient", "api/web TestIdleConnections"},
	"scripts":       {"api/spec TestUsersOfScripts", "api/healthcheck/probe TestScript"},
	"empty values": {"api/spec TestEmptyRestrictionsAreRefused", "api/spec TestEmptyRestrictionsAreClosed",
		"distributor/route TestEmptyRestrictionsAreClosed", "distributor/server TestUnenforceableRestriction"},
	"the host": {"controller/nat TestNeeded", "controller/nat TestDefaultRouteDoesNotOpenTheUplink", "controller/antispoof TestGuard"},
	"named files": {"internal/textfile TestReadFileAcceptsOnlySmallRegularFiles", "api/healthcheck/probe TestEndlessFiles",
		"cmd/drover-distributor TestCheckOfNamedFiles"},
	"secret files": {"internal/textfile TestReadFileAcceptsOnlySmallRegularFiles",
		"controller/server/configcheck TestFilesOfChecks", "cmd/drover-distributor TestCheckOfNamedFiles"},
	"temporary files": {"internal/host/atomicfile TestRemoveLeftovers", "cluster TestStartRemovesLeftoversOfKeyFile",
		"realserver/keyfile TestStartRemovesLeftovers"},
	"the history":         {"api/apisocket TestCaller"},
	"large files":         {"internal/conf TestErrorsAreLimited", "internal/conf TestDenseDocuments"},
	"the access log":      {"distributor/accesslog TestOpenFollowsOnlyTrustedLinks", "distributor/accesslog TestControlCharactersAreEscaped"},
	"requests":            {"distributor/http1 TestFraming"},
	"authenticated users": {"distributor/proxy TestForwardAuth", "distributor/proxy TestAuthenticationOfGRPC"},
	"responses":           {"internal/phrase TestLine", "internal/notify TestResponsesAreOneLine"},
}

func TestSecurityGuaranteesHaveTests(t *testing.T) {
	_, table, _ := strings.Cut(filetest.Read(t, "../../docs/security.md"), "\n## Guarantees\n")
	table, _, _ = strings.Cut(table, "\n## ")
	rows := regexp.MustCompile(`(?m)^\| ([a-z][a-z ]+) \| [^|]+ \|$`).FindAllStringSubmatch(table, -1)
	seen := make(map[string]bool)
	for _, r := range rows {
		if r[1] == "subject" {
			continue
		}
		seen[r[1]] = true
		if len(guarantees[r[1]]) == 0 {
			t.Errorf("no test for the guarantee of %q", r[1])
		}
	}
	for name, tests := range guarantees {
		if !seen[name] {
			t.Errorf("docs/security.md has no guarantee of %q", name)
		}
		for _, test := range tests {
			dir, function, _ := strings.Cut(test, " ")
			if !declares(t, dir, function) {
				t.Errorf("%q: %s is missing in %s", name, function, dir)
			}
		}
	}
}

// declares reports whether a test file of a package has a function.
func declares(t *testing.T, dir, function string) bool {
	files, err := filepath.Glob(filepath.Join("../..", dir, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range files {
		if strings.Contains(filetest.Read(t, path), "\nfunc "+function+"(t *testing.T) {") {
			return true
		}
	}
	return false
}
