//go:build goexperiment.jsonv2

package attempt

import (
	"encoding/json/jsontext"
	"testing"
)

type streamed struct{ text string }

func (s streamed) MarshalJSONTo(encoder *jsontext.Encoder) error {
	return encoder.WriteToken(jsontext.String(s.text))
}

type streamedByPointer struct{ text string }

func (s *streamedByPointer) MarshalJSONTo(encoder *jsontext.Encoder) error {
	return encoder.WriteToken(jsontext.String(s.text))
}

type appended struct{ text string }

func (a appended) AppendText(text []byte) ([]byte, error) { return append(text, a.text...), nil }

func TestAValueThatEncodesItselfLosesNothing(t *testing.T) {
	for _, value := range []any{streamed{"a"}, &streamedByPointer{"a"}, appended{"a"}} {
		// The empty object makes the check inspect the values.
		encoded, err := MarshalLossless([]any{value, struct{}{}})

		if err != nil || string(encoded) != `["a",{}]` {
			t.Errorf("%T: got %s, %v", value, encoded, err)
		}
	}
}

func TestAPointerMethodDoesNotEncodeAValueWithoutAnAddress(t *testing.T) {
	if encoded, err := MarshalLossless(streamedByPointer{"a"}); err == nil {
		t.Errorf("got %s", encoded)
	}
}
