package netdir

// The names and values that a development network uses. Commands offer them as defaults. None of the parties is a real
// organisation.
const (
	NotifiedBody         = "notified-body"
	Manufacturer         = "example-manufacturer"
	SimulatedNone        = "none (simulated)" // type approval and seal of a simulated meter
	SimulatedCertificate = "simulated"        // its verification
	SpacingMillimetres   = 2000               // distance between the leading edges of its loops
)

// EndorsingOrganisations returns the organisations that can run an endorser in a development network.
func EndorsingOrganisations() []string { return []string{"institute", "operator", "university"} }
