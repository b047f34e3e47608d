package carillon

import (
	"testing"
	"time"
)

const schedulesPath = " a/v1/queues/q/schedules"

func TestAScheduleSendsOnlyTheFieldsThatAreSet(t *testing.T) {
	schedule := Schedule[int]{Key: "k", Schedule: "@daily", Jitter: time.Second, Retries: new(int), Next: time.Now()}

	encoded, err := encodeSchedule(schedule)

	must(t, err)
	equal(t, string(encoded), `{"key":"k","schedule":"@daily","retries":0,"payload":0,"jitter":"1000ms"}`)
}

func TestAScheduleThatDoesNotInheritStaysSoWhenItIsReadAndSavedAgain(t *testing.T) {
	schedule, err := decode[wireSchedule[int]](t, `{"key":"k","schedule":"@daily","inherit":false}`).decode()
	must(t, err)

	encoded, err := encodeSchedule(schedule)

	must(t, err)
	equal(t, string(encoded), `{"key":"k","schedule":"@daily","payload":0,"inherit":false}`)
}

func TestScheduleManyReturnsWhatWasSavedBeforeAnError(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		done := background(func() ([]ScheduleOutcome, error) {
			return NewQueue[int, any](n.client, "q").ScheduleMany(t.Context(), make([]Schedule[int], 1200))
		})

		n.expect("PUT"+schedulesPath).reply(200, object{"schedules": make([]object, 500)})
		n.expect("PUT"+schedulesPath).refuse(400, "invalid")

		got := <-done
		is(t, got.err, ErrInvalid)
		contains(t, got.err.Error(), "starts at item 500")
		equal(t, []int{len(got.value), len(n.requests)}, []int{500, 0})
	})
}

func TestSchedulesContinuesAfterAnUndecodablePayloadButNotAfterAFailedRequest(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		done := background(func() (all []result[Schedule[int]], _ error) {
			for schedule, err := range NewQueue[int, any](n.client, "q").Schedules(t.Context(), "&") {
				all = append(all, result[Schedule[int]]{schedule, err})
			}
			return all, nil
		})

		n.expect("GET"+schedulesPath+"?consistent=true&limit=1000&missing=empty&prefix=%26").reply(200, object{"next": "c", "items": []object{
			{"key": "&1", "payload": "text"},
			{"key": "&2", "payload": 2, "jitter": "1m30s", "attempt_timeout": "36h0m0s", "next": nil},
		}})
		n.expect("GET"+schedulesPath+"?consistent=true&cursor=c&limit=1000&missing=empty&prefix=%26").refuse(404, "not-found")

		all := (<-done).value
		equal(t, len(all), 3)
		contains(t, all[0].err.Error(), `the payload of schedule "&1"`)
		equal(t, all[1].value, Schedule[int]{Key: "&2", Payload: 2, Jitter: 90 * time.Second, AttemptTimeout: 36 * time.Hour})
		is(t, all[2].err, ErrNotFound)
	})
}
