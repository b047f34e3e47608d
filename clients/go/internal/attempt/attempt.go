// Package attempt has the rules for running a handler that workers share with package carillontest.
package attempt

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"runtime/debug"
	"unicode/utf8"
)

const (
	// ResultBytesMax is what a server keeps.
	ResultBytesMax = 1 << 20
	// A request can be nested 32 levels deep, and a result is on its third level.
	resultDepthMax = 29
	// The limit of the operation work-checkpoint.
	checkpointBytesMax = 16 << 10
)

// PanicError is the failure of a handler that panicked or called runtime.Goexit.
type PanicError struct {
	// Value is the argument of panic, or nil after runtime.Goexit.
	Value any
	Stack []byte
}

func (e *PanicError) Error() string {
	if e.Value == nil {
		return "the handler called runtime.Goexit"
	}
	return fmt.Sprintf("panic: %v", e.Value)
}

// Guard calls a function in a new goroutine and waits for it. A panic or runtime.Goexit becomes a *PanicError.
func Guard(call func() error) error {
	done := make(chan error, 1)
	go func() {
		var err error
		returned := false
		defer func() {
			if !returned {
				err = &PanicError{Value: recover(), Stack: debug.Stack()}
			}
			done <- err
		}()
		err = call()
		returned = true
	}()
	return <-done
}

// Marshal is like json.Marshal, but does not inflate HTML, and rejects a json.RawMessage that is not UTF-8, for which
// a server would reject the whole request.
func Marshal(value any) ([]byte, error) {
	var buffer bytes.Buffer
	encoder := json.NewEncoder(&buffer)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		return nil, err
	}
	if !utf8.Valid(buffer.Bytes()) {
		return nil, errors.New("the JSON is not valid UTF-8")
	}
	return bytes.TrimSuffix(buffer.Bytes(), []byte("\n")), nil
}

// EncodeCheckpoint returns a checkpoint as JSON, unless it is too large.
func EncodeCheckpoint(value any) (json.RawMessage, error) {
	encoded, err := MarshalLossless(value)
	if err != nil {
		return nil, fmt.Errorf("encoding the checkpoint: %w", err)
	}
	if len(encoded) > checkpointBytesMax {
		return nil, fmt.Errorf("the checkpoint has %d bytes of JSON, but the limit is %d", len(encoded), checkpointBytesMax)
	}
	return encoded, nil
}

// EncodeResult returns a result as JSON. If servers cannot keep it, it returns the reason instead: the
// attempt still succeeds, because a retry would repeat the work.
func EncodeResult(result any, bytesMax int) (encoded json.RawMessage, why string) {
	err := Guard(func() (err error) {
		if encoded, err = MarshalLossless(result); err != nil {
			return err
		}
		return checkResult(encoded, bytesMax)
	})
	if err != nil {
		return nil, err.Error()
	}
	return encoded, ""
}

// OmissionNote returns the line for the output of an attempt whose result is omitted.
func OmissionNote(why string) string {
	return "carillon: the result is left out: " + why + "\n"
}

func checkResult(encoded []byte, bytesMax int) error {
	if len(encoded) > bytesMax {
		return fmt.Errorf("it has %d bytes of JSON, at most %d are kept", len(encoded), bytesMax)
	}
	depth := 0
	for index := 0; index < len(encoded); index++ {
		switch encoded[index] {
		case '[', '{':
			if depth++; depth > resultDepthMax {
				return fmt.Errorf("it is nested more than %d levels deep", resultDepthMax)
			}
		case ']', '}':
			depth--
		case '"':
			start := index
			for index++; encoded[index] != '"'; index++ {
				if encoded[index] == '\\' {
					index++
				}
			}
			if bytes.HasPrefix(encoded[index+1:], []byte(":")) && isReservedKey(encoded[start:index+1]) {
				return errors.New("it has the key __proto__, which is not allowed")
			}
		}
	}
	return nil
}

func isReservedKey(quoted []byte) bool {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return string(quoted) == `"__proto__"`
	}
	var key string
	return json.Unmarshal(quoted, &key) == nil && key == "__proto__"
}
