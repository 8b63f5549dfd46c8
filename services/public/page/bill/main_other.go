//go:build !js

// Command bill runs in a browser (main.go). On other systems it only prints a message that says so.
package main

import (
	"fmt"
	"os"
)

func main() {
	fmt.Fprintln(os.Stderr, "this program runs in a browser: `make page` builds it")
	os.Exit(1) //nolint:forbidigo // this is main.
}
