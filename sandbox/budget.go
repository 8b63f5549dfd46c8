package sandbox

import (
	"sync"
	"time"
)

// budget limits the CPU time spent on cross-checks. It accrues a share of real time, and is charged the measured
// duration of each check, so its balance may go negative. In the long run, checks take at most that share. The
// budget decides which calls are checked, never what a result is.
//
// Refusals have priority: they get four fifths of the accrued time. Valid results get the rest, plus any time that
// refusals leave unused. A flood of one kind of result therefore cannot prevent the other kind from being checked.
//
// A check that outlasts Config.CrossCheckWait may cost many seconds. Its duration becomes a debt of its program. Debts
// are repaid in equal parts, with half of the accrued time and with any time that is left unused. A debt delays only
// its own program's slow checks, so a slow module cannot prevent the other modules from being checked.
type budget struct {
	share float64          // CPU seconds per second
	now   func() time.Time // the clock

	mu       sync.Mutex
	last     time.Time     // when the balances were last updated; guarded by mu
	refusals time.Duration // balance for refusals, which may be negative; guarded by mu
	valid    time.Duration // balance for valid results, which may be negative; guarded by mu

	debts map[*Program]time.Duration // unpaid duration of slow checks, always positive; guarded by mu
}

// burst caps each balance at the amount that accrues in this much real time.
const burst = time.Second

func newBudget(share float64, now func() time.Time) *budget {
	b := &budget{share: share, now: now, last: now(), debts: make(map[*Program]time.Duration)}
	b.last = b.last.Add(-burst) // starts full, so that a fresh program is checked at once
	return b
}

// admit reports whether the budget allows a call to be cross-checked now.
func (b *budget) admit(refused bool) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.accrue()
	return *b.balance(refused) > 0
}

// start starts timing a check. The returned function stops the timer and charges the budget.
func (b *budget) start(refused bool) func() {
	from := b.now()
	return func() { b.charge(refused, b.now().Sub(from)) }
}

// charge subtracts the duration of a check from its balance.
func (b *budget) charge(refused bool, took time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	*b.balance(refused) -= took
}

// borrow adds the duration of a slow check to a program's debt.
func (b *budget) borrow(p *Program, took time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.accrue() // time from before the check must not repay it
	b.debts[p] += took
}

// indebted reports whether a slow check of a program was still unpaid at the last call of admit.
func (b *budget) indebted(p *Program) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.debts[p] > 0
}

func (b *budget) balance(refused bool) *time.Duration {
	if refused {
		return &b.refusals
	}
	return &b.valid
}

// accrue credits the time elapsed since the last call. The caller holds mu.
func (b *budget) accrue() {
	now := b.now()
	elapsed := max(now.Sub(b.last), 0)
	b.last = now
	earned := time.Duration(float64(elapsed) * b.share)
	limit := time.Duration(float64(burst) * b.share)
	earned -= b.repay(earned / 2)
	forRefusals := earned / 5 * 4
	b.refusals += forRefusals
	b.valid += earned - forRefusals
	if surplus := b.refusals - limit; surplus > 0 {
		b.refusals -= surplus
		b.valid += surplus
	}
	if surplus := b.valid - limit; surplus > 0 {
		b.valid -= surplus
		b.repay(surplus)
	}
}

// repay offers each debt an equal part of the available time, and returns how much they took. The caller holds mu.
func (b *budget) repay(available time.Duration) (repaid time.Duration) {
	part := available / time.Duration(max(len(b.debts), 1))
	for p, debt := range b.debts {
		repaid += min(debt, part)
		if debt > part {
			b.debts[p] = debt - part
		} else {
			delete(b.debts, p)
		}
	}
	return repaid
}
