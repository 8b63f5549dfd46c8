package daemon

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"time"

	"github.com/lacre-metrology/lacre/platform/admin"
)

// probe checks that the service with the configuration c, a struct, answers at /livez of its admin port. It does not
// use /readyz, because a node is often not ready through another node's fault, and a restart then does harm.
func probe(c any) error {
	var port admin.Config
	if field := reflect.ValueOf(c).FieldByName("Admin"); field.IsValid() {
		port, _ = reflect.TypeAssert[admin.Config](field)
	}
	if port.Listen == "" {
		return errors.New("the service has no admin port to probe: set admin.listen")
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+port.Listen+"/livez", http.NoBody)
	if err != nil {
		return err
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request) // no proxy and no redirects
	if err != nil {
		return fmt.Errorf("%s does not answer: %w", request.URL, err)
	}
	if response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s answers %s, want 200 OK", request.URL, response.Status)
	}
	return errors.Join(err, response.Body.Close())
}
