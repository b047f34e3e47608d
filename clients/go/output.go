package carillon

import "unicode/utf8"

const (
	// Servers keep no more than this from the end of an attempt's output.
	outputBytesMax = 256_000
	// Escaping can make a chunk six times as large.
	chunkBytesMax = 64_000
	droppedNote   = "output was dropped, because it was written faster than it could be sent"
)

// outputBuffer holds an attempt's output until a server has acknowledged it. If output is produced faster than that,
// the oldest part is dropped, and a line marks the gap.
type outputBuffer struct {
	data []byte
	// How many bytes of data have been sent.
	sent int
	// The sent chunks, oldest first.
	chunks []sentChunk
	// The last call with a chunk that was dropped before its acknowledgement, or 0.
	droppedSeq int64
}

type sentChunk struct {
	seq   int64
	bytes int
}

// write reports whether it has dropped output that was never sent.
func (b *outputBuffer) write(text []byte) (dropped bool) {
	b.data = append(b.data, text...)
	if len(b.data) <= 2*outputBytesMax {
		return false
	}
	start := len(b.data) - outputBytesMax
	for steps := 1; steps < utf8.UTFMax && !utf8.RuneStart(b.data[start]); steps++ {
		start++
	}
	if len(b.chunks) > 0 {
		b.droppedSeq = b.chunks[len(b.chunks)-1].seq
	}
	dropped = start > b.sent
	if b.drop(start); dropped {
		b.markGap()
	} else {
		b.data = append([]byte(nil), b.data...)
	}
	return dropped
}

// markGap is called while none of the data has been sent.
func (b *outputBuffer) markGap() {
	b.data, b.droppedSeq = append([]byte("\ncarillon: "+droppedNote+"\n"), b.data...), 0
}

func (b *outputBuffer) drop(count int) {
	b.data = b.data[count:]
	b.sent = max(b.sent-count, 0)
	for len(b.chunks) > 0 && count > 0 {
		dropped := min(count, b.chunks[0].bytes)
		count -= dropped
		if b.chunks[0].bytes -= dropped; b.chunks[0].bytes == 0 {
			b.chunks = b.chunks[1:]
		}
	}
}

// next returns the next chunk to send, and whether more is ready after it. A chunk does not end inside a character,
// unless the output is complete and ends that way.
func (b *outputBuffer) next(complete bool) (chunk []byte, more bool) {
	chunk = b.data[b.sent:]
	if more = len(chunk) > chunkBytesMax; more {
		chunk = chunk[:chunkBytesMax]
	} else if complete {
		return chunk, false
	}
	for start := len(chunk) - 1; start >= max(0, len(chunk)-utf8.UTFMax); start-- {
		if utf8.RuneStart(chunk[start]) {
			if !utf8.FullRune(chunk[start:]) {
				chunk = chunk[:start]
			}
			break
		}
	}
	return chunk, more
}

func (b *outputBuffer) markSent(seq int64, bytes int) {
	if bytes > 0 {
		b.sent += bytes
		b.chunks = append(b.chunks, sentChunk{seq, bytes})
	}
}

// acknowledge drops what was sent in the calls up to seq.
func (b *outputBuffer) acknowledge(seq int64) {
	if b.droppedSeq <= seq {
		b.droppedSeq = 0
	}
	for len(b.chunks) > 0 && b.chunks[0].seq <= seq {
		b.drop(b.chunks[0].bytes)
	}
}

// rewind makes unacknowledged output unsent again.
func (b *outputBuffer) rewind() {
	if b.sent, b.chunks = 0, nil; b.droppedSeq > 0 {
		b.markGap()
	}
}
