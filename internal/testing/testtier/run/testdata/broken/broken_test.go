package broken

var _ = missingName
