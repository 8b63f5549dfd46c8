package meter

// AlarmKind identifies what an operator should look at.
type AlarmKind string

// The kinds of alarm.
const (
	AlarmOutboxFull AlarmKind = "OUTBOX_FULL" // a capture was refused for lack of space
	AlarmRefused    AlarmKind = "REFUSED"     // a sample went to the refused store
	AlarmBadReceipt AlarmKind = "BAD_RECEIPT" // a gateway sent an invalid receipt, or failed to prove a network change
	AlarmBadHead    AlarmKind = "BAD_HEAD"    // like AlarmBadReceipt, but for the proof of the newest block
	AlarmDamaged    AlarmKind = "DAMAGED"     // a stored file was altered or lost; Err describes the effect
	AlarmHeartbeat  AlarmKind = "HEARTBEAT"   // the signer failed to sign a heartbeat
	AlarmStorage    AlarmKind = "STORAGE"     // a write failed and will be retried
	AlarmClock      AlarmKind = "CLOCK"       // a time is wrong; Err gives both times and the remedy
	// the directory is outdated, or the network was recovered; Err describes the effect
	AlarmState   AlarmKind = "STATE"
	AlarmGateway AlarmKind = "GATEWAY" // a gateway accepts or delivers nothing; Err is a *GatewayError
)

// Alarm is one event for the operator.
type Alarm struct {
	Kind     AlarmKind
	Counter  uint64 // the sample concerned, or 0
	Endpoint string // the gateway concerned, or ""
	Err      error  // shows both sides of a mismatch
}

func (m *Meter) alarm(a Alarm) {
	if m.config.OnAlarm != nil {
		m.config.OnAlarm(a)
	}
}

// raise queues an alarm. The caller holds m.recording and must release it by calling m.unlockAndAlarm.
func (m *Meter) raise(a Alarm) { m.raised = append(m.raised, a) }

// unlockAndAlarm unlocks m.recording and delivers the queued alarms.
func (m *Meter) unlockAndAlarm() {
	raised := m.raised
	m.raised = nil
	m.recording.Unlock()
	for _, a := range raised {
		m.alarm(a)
	}
}
