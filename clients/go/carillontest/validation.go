package carillontest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"carillon.invalid/carillon"
	"carillon.invalid/carillon/internal/attempt"
)

// rule limits one field. The rules are generated from the server's tables, and are the same in every library.
type rule struct {
	Allowed, Missing, Excludes string
	Bytes, Entries             int
	Range, Ms                  []float64
	Exact, Pattern, Names      *pattern
	Refuses                    *pattern
}

type pattern struct{ whole *regexp.Regexp }

func (p *pattern) UnmarshalText(text []byte) (err error) {
	p.whole, err = regexp.Compile("^(?:" + string(text) + ")$")
	return err
}

func (p *pattern) matches(text string) bool { return p == nil || p.whole.MatchString(text) }

var (
	limits      = tablesOf[rule](limitsJSON)
	retryLimits = tablesOf[rule](retryLimitsJSON)
	equivalents = tablesOf[string](equivalentsJSON)
	separators  = strings.NewReplacer("_", "", "-", "", " ", "")
)

// tablesOf decodes generated tables on first use.
func tablesOf[T any](text string) func() map[string]map[string]T {
	return sync.OnceValue(func() (tables map[string]map[string]T) {
		if err := json.Unmarshal([]byte(text), &tables); err != nil {
			panic(err)
		}
		tables["queue"] = tables["job"]
		return tables
	})
}

// Strict returns the cluster.
//
// Deprecated: It has no effect. A cluster always refuses invalid names, options and schedules.
func (c *Cluster) Strict() *Cluster { return c }

// validate checks a run, job, queue or schedule, and the name of its job.
func (c *Cluster) validate(kind, name string, fields map[string]any) *carillon.Error {
	return cmp.Or(refusalOf("job", map[string]any{"name": name}), refusalOf(kind, fields))
}

func refusalOf(kind string, fields map[string]any) *carillon.Error {
	rules := limits()[kind]
	for name := range fields {
		if _, known := rules[strings.ToLower(name)]; !known && kind != "run" {
			if ours := equivalents()[kind][separators.Replace(strings.ToLower(name))]; ours != "" {
				return invalid("%s: is not a field of a %s; use %s", name, kind, ours)
			}
			return invalid("%s: is not a field of a %s", name, kind)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(rules)) {
		rule, value := rules[name], fields[name]
		problem := rule.Missing
		if value != nil && value != "" {
			if rule.Excludes != "" && fields[rule.Excludes] != nil {
				return invalid("%s: cannot be used together with %s", name, rule.Excludes)
			}
			problem = rule.problem(value)
		}
		if problem != "" {
			return invalid("%s: %s; allowed: %s", name, problem, rule.Allowed)
		}
	}
	policy, _ := fields["retry"].(map[string]any)
	return retryRefusal(policy)
}

func retryRefusal(policy map[string]any) *carillon.Error {
	for _, name := range slices.Sorted(maps.Keys(policy)) {
		rule, known := retryLimits()["retry"][strings.ToLower(name)]
		if !known {
			return invalid("retry.%s: is not a field of a retry policy", name)
		}
		values, isList := policy[name].([]any)
		if !isList {
			values = []any{policy[name]}
		}
		for _, value := range values {
			if problem := rule.problem(value); problem != "" && value != nil && value != "" {
				return invalid("retry.%s: %s; allowed: %s", name, problem, rule.Allowed)
			}
		}
	}
	return nil
}

func (r rule) problem(value any) string {
	text, isString := value.(string)
	if !isString {
		// The value was decoded from JSON, so it can be encoded.
		encoded, _ := attempt.Marshal(value)
		text = string(encoded)
	}
	if r.Bytes > 0 && len(text) > r.Bytes {
		return fmt.Sprintf("has %d bytes", len(text))
	}
	if entries, isMap := value.(map[string]any); isMap && r.Entries > 0 {
		for name := range entries {
			if !r.Names.matches(strings.ToLower(name)) {
				return fmt.Sprintf("the entry %q is not allowed", name)
			}
		}
		if len(entries) > r.Entries {
			return fmt.Sprintf("has %d entries", len(entries))
		}
	}
	if (r.Refuses != nil && r.Refuses.matches(text)) || isOutside(text, r.Range) || isOutside(strings.TrimSuffix(text, "ms"), r.Ms) ||
		!r.Exact.matches(text) || !r.Pattern.matches(strings.ToLower(strings.TrimSpace(text))) {
		return fmt.Sprintf("%.200q is not allowed", text)
	}
	return ""
}

func isOutside(text string, bounds []float64) bool {
	number, err := strconv.ParseFloat(text, 64)
	return bounds != nil && err == nil && (number < bounds[0] || number > bounds[1])
}
