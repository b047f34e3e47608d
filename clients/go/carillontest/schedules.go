package carillontest

import (
	"bytes"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"

	"carillon.invalid/carillon"
)

// separator joins a schedule's key and type. No type contains it, and it sorts first.
const separator = "\x00"

// selects returns the key of a schedule, and whether it has the request's type, if there is one.
func selects(request *http.Request, id string) (string, bool) {
	cut, query := strings.LastIndex(id, separator), request.URL.Query()
	return id[:cut], !query.Has("type") || query.Get("type") == id[cut+1:]
}

func (c *Cluster) putSchedules(request *http.Request) any {
	var body struct{ Schedules []json.RawMessage }
	if err := json.NewDecoder(request.Body).Decode(&body); err != nil {
		return invalid("%v", err)
	}
	queue := request.PathValue("name")
	saved := map[string]json.RawMessage{}
	var outcomes []map[string]any
	for _, encoded := range body.Schedules {
		var fields struct{ Key, Type, Schedule string }
		err := json.Unmarshal(encoded, &fields)
		id := fields.Key + separator + fields.Type
		if err != nil || fields.Key == "" || fields.Schedule == "" || saved[id] != nil {
			return invalid("each schedule needs a unique key and a schedule")
		}
		var sent map[string]any
		if err := json.Unmarshal(encoded, &sent); err != nil {
			return invalid("%v", err)
		}
		if problem := c.validate("schedule", queue, sent); problem != nil {
			return problem
		}
		outcome := carillon.ScheduleUpdated
		if previous := c.schedules[queue][id]; previous == nil {
			outcome = carillon.ScheduleCreated
		} else if bytes.Equal(previous, encoded) {
			outcome = carillon.ScheduleUnchanged
		}
		saved[id], outcomes = encoded, append(outcomes, map[string]any{"key": fields.Key, "outcome": outcome})
	}
	if c.schedules[queue] == nil {
		c.schedules[queue] = map[string]json.RawMessage{}
	}
	maps.Copy(c.schedules[queue], saved)
	return map[string]any{"schedules": outcomes}
}

func (c *Cluster) listSchedules(request *http.Request) any {
	schedules, prefix := c.schedules[request.PathValue("name")], request.URL.Query().Get("prefix")
	items := []json.RawMessage{}
	for _, id := range slices.Sorted(maps.Keys(schedules)) {
		if key, ok := selects(request, id); ok && strings.HasPrefix(key, prefix) {
			items = append(items, schedules[id])
		}
	}
	return map[string]any{"items": items}
}

func (c *Cluster) removeSchedule(request *http.Request) any {
	schedules, key := c.schedules[request.PathValue("name")], request.URL.Query().Get("key")
	before := len(schedules)
	maps.DeleteFunc(schedules, func(id string, _ json.RawMessage) bool {
		own, ok := selects(request, id)
		return ok && own == key
	})
	return map[string]any{"key": key, "removed": len(schedules) < before}
}
