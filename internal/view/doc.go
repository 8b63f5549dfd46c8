// Package view opens the ledger for every reader. It chooses the replica, extends the trust bundle, and decides
// whether the replica's answers may be believed.
//
// A [Network] has what a reader has verified so far. [Network.Open] takes the reader's [Need] and returns a [View].
// A reader that compares the replicas calls [Network.Checkpoints], and a service with a follower calls [Follow].
//
// Source: docs/reference/present.md; docs/architecture.md, rules B6, C2 and C8.
//
// Invariants:
//   - A view's head has a certificate that the extended trust bundle accepts, and its age comes from that certificate.
//   - No state that is read through a view is older than its head, whichever replica answers.
//   - A Network never gives up a verified configuration, and never opens a view that is older than an earlier one.
//   - An answer that does not verify is an error. Open never hides it by asking another replica.
//
// Known holes: a trust bundle that is older than a replacement of the keys cannot reveal that replacement unless some
// replica proves it. A reader with neither a trust bundle nor a network id believes the first genesis that it is
// shown.
package view
