package proxy

import (
	"context"
	"crypto/tls"
	"fmt"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"

	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// gRPC calls can be rewritten, mirrored and identified. They are never compressed, because gRPC has its own compression.
func TestGRPCWithRewritesMirrorsAndCompression(t *testing.T) {
	t.Parallel()
	serveGRPC := func(seen chan string) string {
		ln := nettest.Listen(t, "tcp", "127.0.0.1:0")
		note := func(ctx context.Context, method string) {
			md, _ := metadata.FromIncomingContext(ctx)
			seen <- fmt.Sprint(method, " ", len(md["x-request-id"]))
		}
		s := grpc.NewServer(grpc.UnaryInterceptor(func(ctx context.Context, q any, i *grpc.UnaryServerInfo, h grpc.UnaryHandler) (any, error) {
			note(ctx, i.FullMethod)
			return h(ctx, q)
		}), grpc.StreamInterceptor(func(srv any, ss grpc.ServerStream, i *grpc.StreamServerInfo, h grpc.StreamHandler) error {
			note(ss.Context(), i.FullMethod)
			return h(srv, ss)
		}))
		grpc_health_v1.RegisterHealthServer(s, health.NewServer())
		go s.Serve(ln)
		t.Cleanup(s.Stop)
		port := nettest.Port(ln)
		return port
	}
	main, shadow := make(chan string, 10), make(chan string, 10)
	cert, key := certificateFiles(t)
	_, at := serve(t, fmt.Sprintf(`{distributor: {threads: 1, socket: ''}, timeouts: {drain: 1s},
		listeners: [{address: 127.0.0.1, port: PORT, protocol: https, certificates: [{cert: %s, key: %s}], request_id: true, compression: {types: '*/*', min_size: 0}}],
		pools: [{name: app, protocol: h2c, port: %s, real_servers: [127.0.0.1]}, {name: shadow, protocol: h2c, port: %s, real_servers: [127.0.0.1]}],
		routes: [{path: {regexp: '^/v1/(.*)$'}, rewrite: /$1, pool: app, mirror: shadow}]}`, cert, key, serveGRPC(main), serveGRPC(shadow)))
	conn, err := grpc.NewClient(at, grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{InsecureSkipVerify: true})))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	expect := func(method string) {
		t.Helper()
		for _, seen := range []chan string{main, shadow} {
			select {
			case got := <-seen:
				if got != method+" 1" {
					t.Errorf("a server received %s, want %s with a request identifier", got, method)
				}
			case <-ctx.Done():
				t.Fatalf("a server received no %s", method)
			}
		}
	}
	var answer grpc_health_v1.HealthCheckResponse
	if err := conn.Invoke(ctx, "/v1/grpc.health.v1.Health/Check", &grpc_health_v1.HealthCheckRequest{}, &answer); err != nil || answer.Status != grpc_health_v1.HealthCheckResponse_SERVING {
		t.Errorf("got %v and %v", &answer, err)
	}
	expect("/grpc.health.v1.Health/Check")
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, "/v1/grpc.health.v1.Health/Watch")
	if err != nil {
		t.Fatal(err)
	}
	if err := stream.SendMsg(&grpc_health_v1.HealthCheckRequest{}); err != nil {
		t.Fatal(err)
	}
	if err := stream.CloseSend(); err != nil {
		t.Fatal(err)
	}
	if err := stream.RecvMsg(&answer); err != nil { // the first message of an endless stream
		t.Error(err)
	}
	expect("/grpc.health.v1.Health/Watch")
}
