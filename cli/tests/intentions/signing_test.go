package intentions

import (
	"crypto"
	"slices"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/signers"
)

var (
	bodyIDs = map[bodies]string{responsibleBody: "nb", otherBody: "nc"}
	keys    = map[bodies]crypto.Signer{responsibleBody: statetest.Body(), otherBody: statetest.Key("body/nc")}
)

// each returns the bodies of the set one by one.
func (set bodies) each() []bodies {
	return slices.DeleteFunc([]bodies{responsibleBody, otherBody}, func(body bodies) bool { return set&body == 0 })
}

// sign is signAs for a draft of the responsible body.
func (e *examiner) sign(draft *drafting.Draft) batch.Batch { return e.signAs(draft, responsibleBody) }

// signAs returns a draft with the signatures of its authors. A doubt that it carries is signed by the bodies that its
// note lists instead.
func (e *examiner) signAs(draft *drafting.Draft, authors bodies) batch.Batch {
	b, notes, err := batch.ParseNoted(draft.File)
	e.must(err)
	needed := make([]bodies, len(b))
	var all bodies
	for i := range b {
		for body, id := range bodyIDs {
			if notes[i] != nil && slices.Contains(notes[i].Doubters, id) {
				needed[i] |= body
			}
		}
		if needed[i]&^authors == otherBody {
			e.seen["the other body signs a carried doubt"]++
		}
		if needed[i] == 0 {
			needed[i] = authors
		}
		all |= needed[i]
	}
	if e.reviews && e.worker == nil {
		return e.signReviewed(draft.File, all)
	}

	for i := range b {
		var signers []crypto.Signer
		for _, body := range needed[i].each() {
			signers = append(signers, keys[body])
		}
		b[i], err = record.SignStatement(b[i].PayloadType, b[i].Payload, signers...)
		e.must(err)
	}
	return b
}

// signReviewed passes a file from body to body. Each signs it as "lacre statement sign --online" does.
func (e *examiner) signReviewed(file []byte, all bodies) batch.Batch {
	desk := *e.desk
	desk.Authority = drafting.Authority{Online: true,
		Founding: func() (*signers.Basis, bool, error) { return signers.InForce(e.follow()), true, nil }}
	for _, body := range all.each() {
		e.log("%s reviews and signs", bodyIDs[body])
		b, notes, err := batch.ParseNoted(file)
		e.must(err)
		review, err := desk.Review(e.TB.Context(), drafting.File{Batch: b, Notes: notes}, drafting.ReviewOptions{})
		e.must(err)
		e.must(review.Confirm(b.Digest().String()))
		e.must(review.Sign(bodyIDs[body], keys[body]))
		file, err = review.Finish()
		e.must(err)
	}
	b, err := batch.Parse(file)
	e.must(err)
	return b
}
