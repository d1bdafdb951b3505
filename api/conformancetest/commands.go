package conformancetest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/admin/apiconn"
)

// runCommand implements "drover [=STATUS] ARGUMENT...", which expects an exit status, by default 0.
func runCommand(s *testscript.TestScript, _ bool, args []string) {
	want, got := "0", 0
	if status, ok := strings.CutPrefix(args[0], "="); ok {
		want, args = status, args[1:]
	}
	err := s.Exec("drover", args...)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		got, err = exit.ExitCode(), nil
	}
	s.Check(err)
	if strconv.Itoa(got) != want {
		s.Fatalf("exit status %d, want %s", got, want)
	}
}

// send sends METHOD PATH [BODY] to the daemon at an address, and returns the status and the response.
func send(s *testscript.TestScript, address string, request []string) (status int, response []byte) {
	c, err := apiconn.New([]string{address}, "the daemon",
		apiconn.Credentials{Token: s.Getenv("DROVER_TOKEN"), CAFile: s.Getenv("DROVER_CA_FILE")})
	s.Check(err)
	defer c.Close()
	r := apiconn.Request{Method: request[0], Path: request[1]}
	if len(request) > 2 {
		r.Body = []byte(request[2])
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var out json.RawMessage
	err = c.Do(ctx, r, &out)
	if refused, ok := errors.AsType[*apiconn.ResponseError](err); ok {
		return refused.Status, refused.Body
	}
	s.Check(err)
	return http.StatusOK, out
}

// callRoute implements "api STATUS METHOD PATH [BODY]". The response becomes the standard output.
func callRoute(s *testscript.TestScript, _ bool, args []string) {
	status, response := send(s, s.Getenv("DROVER_DIRECTOR"), args[1:])
	_, err := s.Stdout().Write(response)
	s.Check(err)
	if strconv.Itoa(status) != args[0] {
		s.Fatalf("got %d %s, want %s", status, response, args[0])
	}
}

// checkField implements "field PATH REGEXP" for the JSON on the standard output. PATH has keys and indexes, separated by dots.
func checkField(s *testscript.TestScript, _ bool, args []string) {
	var v any
	s.Check(json.Unmarshal([]byte(s.ReadFile("stdout")), &v))
	for key := range strings.SplitSeq(args[0], ".") {
		object, _ := v.(map[string]any)
		list, _ := v.([]any)
		v = object[key]
		if i, err := strconv.Atoi(key); err == nil && i < len(list) {
			v = list[i]
		}
	}
	if !regexp.MustCompile("^(" + args[1] + ")$").MatchString(fmt.Sprint(v)) {
		s.Fatalf("%s is %v, want %s", args[0], v, args[1])
	}
}

// checkOperation implements "operation NAME STATUS METHOD PATH [BODY]" on the socket. The request must result in the status if the daemon
// lists the operation, and otherwise in the code "unsupported".
func checkOperation(s *testscript.TestScript, _ bool, args []string) {
	var about admin.Daemon
	_, response := send(s, s.Getenv("SOCKET"), []string{http.MethodGet, "/v1/daemon"})
	s.Check(json.Unmarshal(response, &about))
	var refused admin.Error
	status, response := send(s, s.Getenv("SOCKET"), args[2:])
	s.Check(json.Unmarshal(response, &refused))
	if listed := about.Supports(args[0]); listed && strconv.Itoa(status) != args[1] || listed == (refused.Code == admin.Unsupported) {
		s.Fatalf("the operations are %v, but the response is %d %s", about.Operations, status, response)
	}
}
