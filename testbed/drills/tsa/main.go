// Command tsa is a time-stamping authority for the drills. It prints its certificate, and serves until it is killed.
//
//	tsa HOST:PORT
package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/lacre-metrology/lacre/internal/testing/devtsa"
)

func main() {
	fmt.Fprintln(os.Stderr, "tsa:", serve(os.Args[1:]))
	os.Exit(1)
}

func serve(args []string) error {
	if len(args) != 1 {
		return errors.New("give HOST:PORT")
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	authority, err := devtsa.New("drill", key, time.Now().AddDate(1, 0, 0))
	if err != nil {
		return err
	}
	if _, err := os.Stdout.Write(authority.PEM()); err != nil {
		return err
	}
	server := http.Server{Addr: args[0], Handler: authority, ReadHeaderTimeout: time.Minute}
	return server.ListenAndServe()
}
