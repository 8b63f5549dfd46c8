package standing

import (
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
)

// An approval service of an earlier release lets a new seal end a doubt.
func TestALostDoubtIsShownUntilItIsLifted(t *testing.T) {
	s, m := cloneable(t, "speed")
	registered, err := state.GetMeter(s.Store, m.ID)
	s.must(err)
	about := record.SubjectStatement(digest.Digest(registered.GetRegistration()))
	doubt := s.Doubt(about, &recordv1.CaptureSpan{FromUnixNano: s.now()})
	doubt.Reason = "loops <moved>"
	s.accept(s.Sign(doubt, statetest.Body()))
	s.wait(1)
	s.accept(s.Sign(s.Parameters(m.ID, s.now()), statetest.Body()))
	lost := func() []drafting.LostDoubt {
		return one[struct {
			Lost []drafting.LostDoubt `json:"lost_doubts"`
		}](s, "meter show m-1 --network-id %s", s.ID).Lost
	}

	const restore = "lacre meter doubt m-1 --statement 1 --from "
	s.wantShown("but a doubt may have been lost", `statement 2 ended the doubt about statement 1 ("loops <moved>")`,
		restore)
	if got := lost(); len(got) != 1 || got[0].Doubted != 1 || got[0].EndedBy != 2 || got[0].Reason != doubt.GetReason() {
		t.Errorf("the lost doubts are %+v", got)
	}
	page, _ := s.officePages()
	for _, want := range []string{"Statement 2 ended the doubt about statement 1", "loops &lt;moved&gt;", restore} {
		if !strings.Contains(page, want) {
			t.Errorf("the office does not show %q:\n%s", want, page)
		}
	}

	s.accept(s.Sign(s.Doubt(about), statetest.Body()))
	if got := lost(); got == nil || len(got) > 0 {
		t.Errorf("after the doubt is lifted, the lost doubts are %#v", got)
	}
}
