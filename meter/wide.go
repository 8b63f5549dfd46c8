package meter

// SplitWide returns the two channels that carry the counts of a converter with more than 16 bits ("Wide counts" in
// docs/formats.md). Put them in Capture.Channels in this order. The meter's module must expect wide counts.
func SplitWide(counts []int32) (high, low []int16) {
	high, low = make([]int16, len(counts)), make([]int16, len(counts))
	for i, count := range counts {
		high[i], low[i] = int16(count>>16), int16(count)
	}
	return high, low
}
