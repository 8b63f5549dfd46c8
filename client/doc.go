// Package client connects a program to a Lacre network. This back office processes every measurement exactly once:
//
//	c, err := client.Open(ctx, client.Config{Dir: "/var/lib/lacre", KeyFile: "observer.pem"})
//	if err != nil {
//		return err
//	}
//	defer c.Close()
//	for m, err := range c.FollowAll(ctx, storedCursor) {
//		if err != nil {
//			return err
//		}
//		store(m, m.Cursor) // in one transaction
//	}
//
// docs/tutorials/integrate.md has a whole program. Package operate/statement drafts statements, and package meter
// submits samples. For a refusal, reason.Of returns the code that docs/reference/errors.md explains.
//
// # Trust
//
// The client trusts only the trust bundle. It extends the bundle with the configurations that the ledger proves,
// accepts a node's renewed TLS key if the ledger registers it, and asks the next node when one fails or its answer does
// not verify. The ledger has no addresses, so a program needs a new Config to use a new node.
//
// No node can forge or alter a result. A faulty one can delay any call, and can do the following:
//
//   - Place, Statements, Meters, Modules: answer as of an older certified block, though not one before a block that
//     this client has read. As of that block, the answer is complete.
//   - Receipt, Verify: nothing, unless it is the only replica that the client reaches. It can then hide a recovery
//     that dropped the record.
//   - Bundle: as Receipt, and omit later statements. Measurements gives the assessment.
//   - FollowAll: assess a value as of an older block that contains it (see Assessment.AsOf), or make the outcome
//     "unknown".
//   - Follow: as FollowAll, and hide a measurement until another replica is asked.
//   - Measurements: as FollowAll, and omit measurements unnoticed.
//   - Submit: an approval service can refuse falsely. Success is proven.
//   - Install: an endorser can accept the module and discard it.
//
// Nothing proves a refusal, such as NOT_FOUND. The client returns one only if no configured node gives an answer.
package client
