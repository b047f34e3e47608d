package carillontest

import (
	"strings"
	"testing"
)

func TestAFieldOfAnotherQueueLibraryGetsItsEquivalent(t *testing.T) {
	problem := refusalOf("queue", map[string]any{"Max_Retries": 3})

	if !strings.HasSuffix(problem.Detail, "; use retries") {
		t.Fatal(problem.Detail)
	}
}
