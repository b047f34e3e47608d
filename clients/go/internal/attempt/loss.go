package attempt

import (
	"bytes"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"unicode/utf8"
)

// findLoss inspects no more values than this.
const inspectedMax = 10_000

var (
	jsonMarshaler = reflect.TypeFor[json.Marshaler]()
	textMarshaler = reflect.TypeFor[encoding.TextMarshaler]()
	textAppender  = reflect.TypeFor[encoding.TextAppender]()
)

// MarshalLossless is like [Marshal], for application data. It fails if JSON would silently drop some of the content.
func MarshalLossless(value any) (json.RawMessage, error) {
	encoded, err := Marshal(value)
	if err != nil {
		return nil, err
	}
	if loss := findLoss(value, encoded); loss != "" {
		return nil, errors.New("it " + loss)
	}
	return encoded, nil
}

// findLoss describes content of a value that its JSON lacks, as the predicate of a sentence, or returns "". It accepts a
// struct with both exported and unexported fields, because that is usually deliberate.
func findLoss(value any, encoded []byte) string {
	// encoding/json writes U+FFFD for an invalid byte: as it is, or escaped with GOEXPERIMENT=nojsonv2.
	mayBeReplaced := bytes.Contains(encoded, []byte("\ufffd")) || bytes.Contains(encoded, []byte(`\ufffd`))
	if !mayBeReplaced && !bytes.Contains(encoded, []byte("{}")) {
		return ""
	}
	values := []reflect.Value{reflect.ValueOf(value)}
	for index := 0; index < len(values); index++ {
		switch v := values[index]; {
		case !v.IsValid() || encodesItself(v):
		case v.Kind() == reflect.String && !utf8.ValidString(v.String()):
			return "has a string that is not valid UTF-8, whose invalid bytes JSON replaces; use []byte"
		case v.Kind() == reflect.Struct && !v.IsZero() && hasOnlyUnexportedFields(v.Type()):
			return fmt.Sprintf("has a value of type %v, which becomes {} in JSON because it has no exported fields", v.Type())
		default:
			values = appendParts(values, v)
		}
	}
	return ""
}

func encodesItself(v reflect.Value) bool {
	t := v.Type()
	if v.CanAddr() && t.Kind() != reflect.Pointer {
		t = reflect.PointerTo(t)
	}
	// By name, because encoding/json/v2 cannot be imported with GOEXPERIMENT=nojsonv2.
	_, marshalsTo := t.MethodByName("MarshalJSONTo")
	return marshalsTo || t.Implements(jsonMarshaler) || t.Implements(textMarshaler) || t.Implements(textAppender)
}

func hasOnlyUnexportedFields(t reflect.Type) bool {
	for field := range t.Fields() {
		if field.IsExported() || field.Anonymous {
			return false
		}
	}
	return true
}

// appendParts appends the values that encoding/json visits within v.
func appendParts(values []reflect.Value, v reflect.Value) []reflect.Value {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if len(values) < inspectedMax {
			values = append(values, v.Elem())
		}
	case reflect.Slice, reflect.Array:
		for index := 0; index < v.Len() && len(values) < inspectedMax && v.Type().Elem().Kind() != reflect.Uint8; index++ {
			values = append(values, v.Index(index))
		}
	case reflect.Map:
		for entries := v.MapRange(); len(values) < inspectedMax && entries.Next(); {
			values = append(values, entries.Key(), entries.Value())
		}
	case reflect.Struct:
		for index := 0; index < v.NumField() && len(values) < inspectedMax; index++ {
			if field := v.Type().Field(index); (field.IsExported() || field.Anonymous) && field.Tag.Get("json") != "-" {
				values = append(values, v.Field(index))
			}
		}
	}
	return values
}
