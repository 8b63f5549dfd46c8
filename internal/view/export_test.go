package view

import "time"

// AgeSurvey dates the last survey back.
func (n *Network) AgeSurvey(by time.Duration) { n.surveyed = n.surveyed.Add(-by) }
