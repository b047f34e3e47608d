package carillon

import (
	"bufio"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
)

const (
	opContinuation = 0x0
	opText         = 0x1
	opClose        = 0x8
	opPing         = 0x9
	opPong         = 0xa
	finalBit       = 0x80
	maskBit        = 0x80

	// The status 1000, as it is encoded in a close frame.
	normalClosure   = "\x03\xe8"
	controlBytesMax = 125
	messageBytesMax = 16 << 20
)

var (
	errClosedNormally = errors.New("the server has closed the stream")
	errInvalidFrame   = errors.New("invalid WebSocket frame")
)

// socket is the client's side of a WebSocket (RFC 6455), with text messages only and no extensions. One goroutine
// reads, and any may write. Closing the connection interrupts them.
type socket struct {
	connection io.ReadWriteCloser
	reader     *bufio.Reader
	writing    sync.Mutex
	// Set by each frame that arrives.
	received atomic.Bool
}

func newSocket(connection io.ReadWriteCloser) *socket {
	return &socket{connection: connection, reader: bufio.NewReader(connection)}
}

func (s *socket) write(opcode byte, payload []byte) error {
	frame := append(make([]byte, 0, len(payload)+14), finalBit|opcode)
	switch size := len(payload); {
	case size < 126:
		frame = append(frame, maskBit|byte(size))
	case size < 1<<16:
		frame = binary.BigEndian.AppendUint16(append(frame, maskBit|126), uint16(size))
	default:
		frame = binary.BigEndian.AppendUint64(append(frame, maskBit|127), uint64(size))
	}
	var mask [4]byte
	rand.Read(mask[:])
	frame = append(frame, mask[:]...)
	for index, value := range payload {
		frame = append(frame, value^mask[index&3])
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	_, err := s.connection.Write(frame)
	return err
}

// read returns the next message, or errClosedNormally after a close with status 1000.
func (s *socket) read() ([]byte, error) {
	var message []byte
	for expected := byte(opText); ; {
		first, payload, err := s.readFrame(messageBytesMax - len(message))
		if err != nil {
			return nil, err
		}
		s.received.Store(true)
		switch first {
		case expected:
			message, expected = append(message, payload...), opContinuation
		case finalBit | expected:
			if message == nil {
				return payload, nil
			}
			return append(message, payload...), nil
		case finalBit | opPing:
			s.write(opPong, payload)
		case finalBit | opPong:
		case finalBit | opClose:
			status := payload[:min(len(payload), 2)]
			s.write(opClose, status)
			if string(status) == normalClosure {
				return nil, errClosedNormally
			}
			return nil, errors.New("the stream was closed abnormally")
		default:
			return nil, errInvalidFrame
		}
	}
}

// readFrame returns a frame's first byte, which has its flags and opcode, and its payload.
func (s *socket) readFrame(bytesMax int) (first byte, payload []byte, err error) {
	var head [8]byte
	if _, err := io.ReadFull(s.reader, head[:2]); err != nil {
		return 0, nil, err
	}
	first, size := head[0], uint64(head[1])
	switch {
	case size&maskBit != 0, first&opClose != 0 && size > controlBytesMax:
		err = errInvalidFrame
	case size == 126:
		_, err = io.ReadFull(s.reader, head[:2])
		size = uint64(binary.BigEndian.Uint16(head[:]))
	case size == 127:
		_, err = io.ReadFull(s.reader, head[:])
		size = binary.BigEndian.Uint64(head[:])
	}
	if err != nil {
		return 0, nil, err
	}
	if size > uint64(bytesMax) {
		return 0, nil, fmt.Errorf("a message exceeds %d bytes", messageBytesMax)
	}
	payload = make([]byte, size)
	_, err = io.ReadFull(s.reader, payload)
	return first, payload, err
}
