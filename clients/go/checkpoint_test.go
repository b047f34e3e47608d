package carillon

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// remote is an attempt whose handler a test plays.
type remote struct {
	*peer
	ctx     context.Context
	task    *Task[any]
	returns chan error
}

// startRemote starts an attempt with the fields of a current cluster, unless the given ones replace them.
func startRemote(n *network, fields object) *remote {
	r := &remote{returns: make(chan error)}
	r.peer = streamingWorker(n, func(ctx context.Context, task *Task[any]) (any, error) {
		r.ctx, r.task = ctx, task
		return nil, <-r.returns
	}, &WorkOptions{ShutdownTimeout: -1})
	task := object{"job": "q", "execution": "e0", "fence": 9, "enqueued_ms": 1000, "lease_ms": nil}
	maps.Copy(task, fields)
	r.answer(object{"start": []object{task}})
	synctest.Wait()
	return r
}

// pass acknowledges heartbeats for a while, and fails if the attempt ends.
func (r *remote) pass(period time.Duration) {
	for until := time.Now().Add(period); time.Now().Before(until); r.answer(object{}) {
		for _, report := range r.read().Runs {
			equal(r.t, report.Ended, false)
		}
	}
}

func (r *remote) expectSave(seq int, value string) *exchange {
	r.t.Helper()
	save := r.expect("POST a/v1/work/checkpoint")
	equal(r.t, save.body(), fmt.Sprintf(`{"execution":"e0","fence":9,"seq":%d,"checkpoint":%s}`, seq, value))
	return save
}

func (r *remote) finish(err error) sentReport {
	r.returns <- err
	return r.ends(1)["e0"]
}

func TestATaskHasTheStateOfItsRun(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		r := startRemote(n, object{"retries_used": 2, "checkpoint": object{"page": 3}})
		var cursor struct{ Page int }

		must(t, r.task.LoadCheckpoint(&cursor))

		equal(t, []int64{int64(cursor.Page), int64(r.task.RetriesUsed), r.task.EnqueuedAt.UnixMilli()}, []int64{3, 2, 1000})
		contains(t, r.task.LoadCheckpoint(new(string)).Error(), "decoding the checkpoint")
		r.finish(nil)
	})
}

func TestBufferedSavesAreCoalescedAndDroppedAfterASuccess(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		r := startRemote(n, nil)
		must(t, r.task.Save(1))
		r.expectSave(1, "1").reply(200, object{})
		value := []int{3}

		must(t, errors.Join(r.task.Save(2), r.task.Save(value)))
		value[0] = 0
		r.pass(4 * time.Second)
		n.expectNothing()
		r.pass(time.Second)
		r.expectSave(3, "[3]").reply(200, object{})
		must(t, r.task.Save(4))
		r.finish(nil)

		time.Sleep(checkpointInterval)
		for len(n.requests) > 0 {
			n.expect("GET a/v1/work/stream")
		}
		is(t, r.task.Save(5), ErrConflict)
	})
}

func TestAPendingSaveIsWrittenBeforeAFailureOrASnooze(t *testing.T) {
	for _, err := range []error{errors.New("broken"), Snooze(time.Second)} {
		scenario(t, "a", func(t *testing.T, n *network) {
			r := startRemote(n, nil)
			must(t, r.task.Save(1))
			r.expectSave(1, "1").reply(200, object{})
			must(t, r.task.Save(nil))

			r.returns <- err
			save := r.expectSave(2, "null")
			r.pass(time.Second)
			save.reply(200, object{})

			equal(t, r.ends(1)["e0"].Error, err.Error())
		})
	}
}

func TestAHandlerCanSaveWhenItIsHandedBack(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		r := startRemote(n, nil)
		r.shutDown()
		<-r.ctx.Done()

		is(t, r.task.SaveAndWait(r.ctx, 1), context.Canceled)
		r.expectSave(1, "1")
		r.returns <- nil
		save := r.expectSave(1, "1")
		r.pass(time.Second)
		save.reply(200, object{})

		equal(t, r.ends(1)["e0"].HandBack, "shutdown")
		must(t, (<-r.ended).err)
	})
}

func TestAHandBackDoesNotWaitForeverForItsCheckpoint(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		r := startRemote(n, nil)
		defer close(r.returns)
		must(t, r.task.Save(1))

		r.shutDown()

		end := r.ends(1)["e0"]
		equal(t, end.HandBack, "shutdown")
		contains(t, end.Output, "carillon: the checkpoint was not saved")
		must(t, (<-r.ended).err)
	})
}

func TestADurableSaveIsRetriedUntilTheAttemptHasLostItsRun(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		r := startRemote(n, nil)
		save := func(value int) <-chan result[any] {
			return background(func() (any, error) { return nil, r.task.SaveAndWait(r.ctx, value) })
		}

		saved := save(1)
		r.expectSave(1, "1").refuse(503, "no-leader")
		r.expectSave(1, "1").reply(200, object{})
		must(t, (<-saved).err)
		lost := save(2)
		r.expectSave(2, "2").reply(409, object{"code": "conflict", "reason": "attempt-ended", "detail": "ended"})

		is(t, (<-lost).err, ErrConflict)
		is(t, r.task.Save(3), ErrConflict)
		r.finish(nil)
	})
}

func TestASaveIsRetriedEvenIfTheClientRetriesNothingElse(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		n.client.retryFor = -1
		r := startRemote(n, nil)
		saved := background(func() (any, error) { return nil, r.task.SaveAndWait(r.ctx, 1) })

		r.expectSave(1, "1").refuse(503, "no-leader")
		synctest.Wait()

		equal(t, len(saved), 0)
		r.expectSave(1, "1").reply(200, object{})
		must(t, (<-saved).err)
		r.finish(nil)
	})
}

func TestAProxysPageDoesNotConfirmASave(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		r := startRemote(n, nil)
		saved := background(func() (any, error) { return nil, r.task.SaveAndWait(r.ctx, 1) })

		r.expectSave(1, "1").reply(200, "<h1>Back soon</h1>")
		synctest.Wait()

		equal(t, len(saved), 0)
		r.expectSave(1, "1").reply(200, object{})
		must(t, (<-saved).err)
		r.finish(nil)
	})
}

func TestASaveDoesNotOutlastItsWorker(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		r := startRemote(n, nil)
		defer close(r.returns)
		saved := background(func() (any, error) { return nil, r.task.SaveAndWait(context.Background(), 1) })
		r.expectSave(1, "1")

		r.shutDown()
		r.ends(1)
		<-r.ended
		synctest.Wait()

		equal(t, len(saved), 1)
		is(t, (<-saved).err, context.Canceled)
	})
}

func TestASaveThatIsTooLargeFailsAtOnce(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		r := startRemote(n, nil)

		is(t, r.task.Save(strings.Repeat("x", 16_383)), ErrInvalid)
		n.expectNothing()
		must(t, r.task.Save(strings.Repeat("x", 16_382)))

		r.finish(nil)
	})
}
