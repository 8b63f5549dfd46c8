// Command verify-go checks receipts in Go, offline: verify-go TRUST RECEIPT...
//
// It is a separate module, as your program would be. The trust bundle defines who certifies the ledger; get its
// digest from the network's operators over a channel that you trust.
//
// Exit code 0 means that the receipts are genuine, not that their values may be used. That needs the later
// statements, which package client and "lacre receipt verify" read.
package main

import (
	"fmt"
	"os"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
)

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage: verify-go TRUST RECEIPT...")
		os.Exit(64)
	}
	allVerified, err := check(os.Args[1], os.Args[2:])
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	if !allVerified {
		os.Exit(1)
	}
}

// check prints each receipt's content and whether it is certified.
func check(trustFile string, receipts []string) (allVerified bool, err error) {
	text, err := os.ReadFile(trustFile)
	if err != nil {
		return false, err
	}
	trusted, err := trust.Parse(text)
	if err != nil {
		return false, fmt.Errorf("%s: %w", trustFile, err)
	}
	if words := tlog.Development(trusted.Origin()); words != "" {
		fmt.Println(words)
	}
	allVerified = true
	for _, path := range receipts {
		text, err := os.ReadFile(path)
		if err != nil {
			return false, err
		}
		r, report := receipt.Verify(text, trusted)
		if report.Step(receipt.StepSigners).Name != "" {
			fmt.Printf("%s: not confirmed: its signing keys have been replaced; run \"lacre receipt verify --today\"\n", path)
		}
		fmt.Printf("%s: %s, %s\n", path, report.Verdict, report.Conclusion)
		if report.Verdict != receipt.Verified {
			allVerified = false
			continue
		}
		summary := receipt.Describe(r, nil)
		// A genuine record may have no value to use. Only the assessment decides that.
		if a := summary.Assess(&report); a.Use == receipt.NoValue {
			fmt.Printf("%s: no value to use: %s\n", path, a.Headline)
		}
		fmt.Print(summary)
	}
	return allVerified, nil
}
