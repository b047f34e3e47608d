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

func (c *Cluster) putSchedules(request *http.Request) any {
	var body struct{ Schedules []json.RawMessage }
	if err := json.NewDecoder(request.Body).Decode(&body); err != nil {
		return invalid("%v", err)
	}
	queue := request.PathValue("name")
	saved := map[string]json.RawMessage{}
	var outcomes []map[string]any
	for _, encoded := range body.Schedules {
		var fields struct{ Key, Schedule string }
		if json.Unmarshal(encoded, &fields) != nil || fields.Key == "" || fields.Schedule == "" || saved[fields.Key] != nil {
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
		if previous := c.schedules[queue][fields.Key]; previous == nil {
			outcome = carillon.ScheduleCreated
		} else if bytes.Equal(previous, encoded) {
			outcome = carillon.ScheduleUnchanged
		}
		saved[fields.Key], outcomes = encoded, append(outcomes, map[string]any{"key": fields.Key, "outcome": outcome})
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
	for _, key := range slices.Sorted(maps.Keys(schedules)) {
		if strings.HasPrefix(key, prefix) {
			items = append(items, schedules[key])
		}
	}
	return map[string]any{"items": items}
}

func (c *Cluster) removeSchedule(request *http.Request) any {
	schedules, key := c.schedules[request.PathValue("name")], request.URL.Query().Get("key")
	_, found := schedules[key]
	delete(schedules, key)
	return map[string]any{"key": key, "removed": found}
}
