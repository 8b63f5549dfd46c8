package evidence

import "bytes"

// canaryMark begins the content of evidence that accompanies a canary. Only the authority can decrypt it, so
// gateways and endorsers cannot tell that evidence from any other.
const canaryMark = "lacre canary evidence 1\n"

// CanaryMarkBytes is how much of a content IsCanary needs.
const CanaryMarkBytes = len(canaryMark)

// Canary returns the content of evidence for a canary. It has the given size, unless the mark is longer.
func Canary(size int64) []byte {
	content := make([]byte, max(size, int64(CanaryMarkBytes)))
	copy(content, canaryMark)
	return content
}

// IsCanary reports whether decrypted evidence marks its measurement as a test signal.
func IsCanary(content []byte) bool { return bytes.HasPrefix(content, []byte(canaryMark)) }

// ContentSize is the inverse of SealedSize.
func ContentSize(sealed int64) int64 {
	chunked := sealed - int64(HeaderBytes)
	return chunked - tagBytes*((chunked+ChunkBytes+tagBytes-1)/(ChunkBytes+tagBytes))
}
