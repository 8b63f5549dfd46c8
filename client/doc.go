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
// A job that must end uses CatchUp instead of FollowAll. Now returns a cursor that skips the past, and Measurement
// reads one measurement again.
//
// docs/tutorials/integrate.md has a whole program. Package operate/statement drafts statements, and package meter
// submits samples. For a refusal, reason.Of returns the code that docs/reference/errors.md explains.
//
// # Trust
//
// The client trusts only the trust bundle. It extends the bundle with the configurations that the ledger proves,
// accepts a node's renewed TLS key if the ledger registers it, and asks the next node when one fails or its answer
// does not verify. The ledger has no addresses, so a program needs a new Config to use a new node.
//
// Most calls describe the present, and need a replica whose certified state is at most Config.MaxAge old. Without one
// they fail with the reason NOT_READY after Config.Timeout, and Follow and FollowAll wait. Receipt, Bundle, Verify and
// the proof of Submit prefer such a replica, but also work on a network that has stopped. AsOf returns the time of the
// state that a call has read, and each assessment has its own in Assessment.AsOf.
//
// No node can forge or alter a result. A faulty one can delay any call. Within MaxAge, a replica can also answer as of
// an older certified block, and so hide later statements or a recovery that the client has not seen elsewhere. Each
// call begins with the next replica, and none accepts a block before one that this client has read. Beyond that, a
// faulty node can do the following:
//
//   - Place, Statements, Meters, Modules, Receipt, Verify: nothing. The lists are proven complete as of that block.
//   - FollowAll, and CatchUp and Now for all meters: nothing.
//   - Follow: hide a measurement until another replica is asked.
//   - CatchUp and Now for one meter: nothing, because they ask more replicas than can be faulty.
//   - Bundle: omit later statements. Measurement gives the assessment.
//   - Measurement: turn an outcome into "unknown".
//   - Measurements: as Measurement, and omit measurements unnoticed.
//   - Submit: an approval service can refuse falsely. Success is proven.
//   - Install: an endorser can accept the module and discard it.
//
// Below record version 5 the ledger has no register. Lists and assessments then replay all statements, and a replica
// can name an outdated national table to Measurement and Measurements.
//
// Nothing proves a refusal, such as NOT_FOUND. The client returns one only if no node that responds gives an answer.
package client
