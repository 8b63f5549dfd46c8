package receipt_test

import (
	"fmt"
	"log"
	"os"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/trust"
)

// Verify checks a receipt offline. Assess then decides whether its value may be used.
func ExampleVerify() {
	text, err := os.ReadFile("../testdata/receipts/trust.bundle")
	if err != nil {
		log.Fatal(err)
	}
	trusted, err := trust.Parse(text)
	if err != nil {
		log.Fatal(err)
	}
	if text, err = os.ReadFile("../testdata/receipts/measurement.receipt"); err != nil {
		log.Fatal(err)
	}
	r, report := receipt.Verify(text, trusted)
	if report.Verdict != receipt.Verified {
		log.Fatal(report.Conclusion)
	}
	summary := receipt.Describe(r, nil)
	fmt.Println(report.Verdict)
	// A receipt alone cannot show what was stated about the meter later.
	fmt.Println(summary.Assess(&report).Outcome)
	// Output:
	// verified
	// unknown
}
