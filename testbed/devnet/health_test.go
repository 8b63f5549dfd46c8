package devnet

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	reflectionv1 "google.golang.org/grpc/reflection/grpc_reflection_v1"
)

// The nodes list their services themselves, so the test covers every service that is added later.
func TestEveryServiceAnswersTheHealthCheck(t *testing.T) {
	n, _, err := LoadOrCreate(t.TempDir(), time.Now())
	if err != nil {
		t.Fatal(err)
	}
	stop, err := n.Start(t.Context(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer stop()

	watches := make(map[string]healthv1.Health_WatchClient)
	for _, node := range n.Nodes {
		connection, err := n.Dial(node.ID, nil)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { connection.Close() })
		health := healthv1.NewHealthClient(connection)
		for _, service := range listServices(t, connection) {
			name := service + " of " + node.ID
			request := &healthv1.HealthCheckRequest{Service: service}
			if _, err := health.Check(t.Context(), request); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			watch, err := health.Watch(t.Context(), request)
			for got := new(healthv1.HealthCheckResponse); err == nil && got.GetStatus() != serving; {
				got, err = watch.Recv()
			}
			if err != nil {
				t.Fatalf("watch %s: %v", name, err)
			}
			watches[name] = watch
		}
	}

	if err := stop(); err != nil {
		t.Fatal(err)
	}
	for name, watch := range watches {
		last := serving
		for got, err := watch.Recv(); err == nil; got, err = watch.Recv() {
			last = got.GetStatus()
		}
		if last != healthv1.HealthCheckResponse_NOT_SERVING {
			t.Errorf("%s was last %v before it stopped, want NOT_SERVING", name, last)
		}
	}
}

const serving = healthv1.HealthCheckResponse_SERVING

// listServices returns the names of the gRPC services that a node has registered.
func listServices(t *testing.T, connection *grpc.ClientConn) (names []string) {
	t.Helper()
	stream, err := reflectionv1.NewServerReflectionClient(connection).ServerReflectionInfo(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	list := &reflectionv1.ServerReflectionRequest_ListServices{}
	if err := stream.Send(&reflectionv1.ServerReflectionRequest{MessageRequest: list}); err != nil {
		t.Fatal(err)
	}
	response, err := stream.Recv()
	if err != nil {
		t.Fatal(err)
	}
	if err := stream.CloseSend(); err != nil {
		t.Fatal(err)
	}

	for _, service := range response.GetListServicesResponse().GetService() {
		names = append(names, service.GetName())
	}
	if !strings.Contains(strings.Join(names, " "), "lacre.") {
		t.Fatalf("the node lists only %v", names)
	}
	return names
}
