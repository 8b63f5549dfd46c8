package comparison

import (
	"fmt"
	"math/big"

	"github.com/lacre-metrology/lacre/core/approval"
)

// The results of the test of consistency.
const (
	Consistent   = "consistent"
	Inconsistent = "inconsistent"
	Unknown      = "unknown"
)

// consistencyRule states how Consistency.Result is decided. The absence of evidence against the stated uncertainties
// is not enough, so each of the two definite results has a separate test.
const consistencyRule = "En is |error| divided by the root sum of squares of U and the measurement's stated " +
	"uncertainty. A point is outside if En exceeds 1, as about 5 % of points may. The errors are inconsistent, and " +
	"the comparison fails, if a binomial test shows with 99 % confidence that more than 5 % are outside. Otherwise " +
	"they are consistent if it shows with 95 % confidence that fewer than 15 % are outside or have a U above half " +
	"the stated uncertainty, and no En exceeds 2. In all other cases the result is unknown, and the comparison " +
	"cannot pass."

// The numbers of consistencyRule.
const (
	expectedShare    = 0.05
	refuteConfidence = 0.99
	excessiveShare   = 0.15
	acceptRisk       = 0.05
	// fewestPoints is the least n for which (1 - excessiveShare)^n is below acceptRisk.
	fewestPoints = 19
)

// Consistency is the result of testing the errors against the uncertainties that the measurements state. It covers
// only the rows that were judged.
type Consistency struct {
	Result  string `json:"result"`
	Reason  string `json:"reason"`
	Points  int    `json:"points"`
	Outside int    `json:"outside"` // points whose En exceeds 1
	Rule    string `json:"rule"`

	unstated int // points whose measurement states no uncertainty
	coarse   int // points that are inside, but whose reference is too uncertain to confirm the stated uncertainty
	gross    int // points whose En exceeds 2
}

// statedUncertainty returns the expanded uncertainty that a result states for a field, or nil if there is none.
func statedUncertainty(values []approval.Value, f approval.Field) *big.Rat {
	f.Name += approval.UncertaintySuffix
	return valueOf(values, f)
}

// add counts a point, and sets its fields for the test. stated may be nil.
func (c *Consistency) add(p *Point, stated *big.Rat) {
	c.Points++
	if stated == nil || stated.Sign() <= 0 {
		c.unstated++
		return
	}
	err := decimal(p.Error)
	u := decimal(p.Uncertainty)
	enSquared := new(big.Rat).Quo(mul(err, err), add(mul(stated, stated), mul(u, u)))
	p.Stated = exact(stated)
	p.En = new(big.Float).Sqrt(new(big.Float).SetRat(enSquared)).Text('f', 2)
	p.Outside = enSquared.Cmp(big.NewRat(1, 1)) > 0
	if p.Outside {
		c.Outside++
	} else if add(u, u).Cmp(stated) > 0 {
		c.coarse++
	}
	if enSquared.Cmp(big.NewRat(4, 1)) > 0 {
		c.gross++
	}
}

// decide applies consistencyRule to the counts.
func (c *Consistency) decide() (result, reason string) {
	byChance := binomialQuantile(c.Points-c.unstated, expectedShare, refuteConfidence)
	acceptBelow := binomialQuantile(c.Points, excessiveShare, acceptRisk)
	outside := fmt.Sprintf("En exceeds 1 at %d of %s", c.Outside, counted(c.Points, "point"))
	switch {
	case c.Outside > byChance:
		return Inconsistent, fmt.Sprintf("%s, and chance explains at most %d; check the installation and the "+
			"reference", outside, byChance)
	case c.unstated > 0:
		return Unknown, fmt.Sprintf("the module states no uncertainty for this value at %s; compare a value that "+
			"has one", counted(c.unstated, "point"))
	case c.gross > 0: // many good points must not hide a fault in a part of the range
		return Unknown, fmt.Sprintf("En exceeds 2 at %s; compare more values of that kind separately",
			counted(c.gross, "point"))
	case c.Points < fewestPoints:
		return Unknown, fmt.Sprintf("%s; compare at least %d values", outside, fewestPoints)
	case c.Outside+c.coarse < acceptBelow:
		return Consistent, outside
	case c.coarse > 0:
		return Unknown, fmt.Sprintf("%s, but at %d more U exceeds half the stated uncertainty; use a more "+
			"accurate reference", outside, c.coarse)
	}
	return Unknown, outside + ", which may be chance; compare more values"
}

// concludeConsistency completes the test and adds its result to the verdict and the summary.
func (r *Report) concludeConsistency() {
	c := r.Consistency
	c.Result, c.Reason = c.decide()
	finding := "The errors are " + c.Result
	switch c.Result {
	case Inconsistent:
		r.Verdict = Fail
	case Unknown:
		finding = "It is unknown whether the errors are consistent"
		if r.Verdict == Pass {
			r.Verdict = Inconclusive
		}
	}
	r.Summary += fmt.Sprintf(" %s with the stated uncertainties: %s.", finding, c.Reason)
}

// binomialQuantile returns the least k for which at most k successes in n trials, each with probability p, have at
// least the probability level. It uses big.Float, which does not underflow here and rounds alike on every processor.
func binomialQuantile(n int, p, level float64) int {
	term := big.NewFloat(1) // the probability of exactly k successes
	for range n {
		term.Mul(term, big.NewFloat(1-p))
	}
	sum := new(big.Float)
	for k := range n {
		sum.Add(sum, term)
		if sum.Cmp(big.NewFloat(level)) >= 0 {
			return k
		}
		term.Mul(term, big.NewFloat(float64(n-k)*p))
		term.Quo(term, big.NewFloat(float64(k+1)*(1-p)))
	}
	return n
}
