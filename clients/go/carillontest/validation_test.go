package carillontest_test

import (
	"log"
	"strings"
	"testing"

	"carillon.invalid/carillon"
	"carillon.invalid/carillon/carillontest"
)

func TestAClusterOnlyWarnsByDefault(t *testing.T) {
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)

	_, err := carillon.OpenQueue[int, int](t.Context(), carillontest.NewCluster().Client(), "emailQueue", nil)

	if err != nil || !strings.Contains(logged.String(), "emailQueue") {
		t.Fatalf("got %v, and logged %q", err, logged.String())
	}
}
