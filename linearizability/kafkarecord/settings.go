package kafkarecord

import (
	"cmp"
	"context"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/linearizability/history"
)

// The history states the limits of each topic over time, and the checker derives which records they can have removed. The
// recorder learns of a change only after the broker may have applied it. It therefore dates a tighter limit back to its
// last look at the settings, and lifts one only when every broker has had time for that.

// settingsDelay is how long a broker may keep a topic's old settings, in microseconds.
const settingsDelay = int64(time.Second / time.Microsecond)

// unlimited is the value of a limit that a topic does not have.
const unlimited = math.MaxInt64

// settingNames lists those that settings holds.
var settingNames = []string{"cleanup.policy", "retention.ms", "retention.bytes", "delete.retention.ms", "message.timestamp.type", "compression.type"}

// settings are those by which a broker may change a topic's records without a request.
type settings struct {
	limits
	// deletes and compacts are the cleanup policy. The limits on age and size need the former.
	deletes, compacts bool
	// appendTime is set if the broker replaces the timestamps, and recompresses if it may store a batch in more bytes.
	appendTime, recompresses bool
}

// limits has tombstoneMillis, the retention of tombstones. In force, that is unlimited only without compaction.
type limits struct{ ageMillis, bytes, tombstoneMillis int64 }

// defaultSettings are Kafka's. They stand for those of a broker that does not tell.
var defaultSettings = settings{limits: limits{(7 * 24 * time.Hour).Milliseconds(), unlimited, (24 * time.Hour).Milliseconds()}, deletes: true}

// set ignores a value that the broker refuses.
func (s *settings) set(name string, value *string) {
	if value == nil {
		return
	}
	limit, err := strconv.ParseInt(strings.TrimSpace(*value), 10, 64)
	if limit < 0 {
		limit = unlimited
	}
	switch {
	case name == "cleanup.policy":
		s.deletes, s.compacts = strings.Contains(*value, "delete"), strings.Contains(*value, "compact")
	case name == "message.timestamp.type":
		s.appendTime = *value == "LogAppendTime"
	case name == "compression.type":
		s.recompresses = *value != "producer"
	case name == "retention.ms" && err == nil:
		s.ageMillis = limit
	case name == "retention.bytes" && err == nil:
		s.bytes = limit
	case name == "delete.retention.ms" && err == nil:
		s.tombstoneMillis = min(limit, unlimited-1)
	}
}

func (s *settings) inForce() limits {
	l := s.limits
	if !s.deletes {
		l.ageMillis, l.bytes = unlimited, unlimited
	}
	if !s.compacts {
		l.tombstoneMillis = unlimited
	}
	return l
}

// topicSettings is what the recorder knows of a topic's settings, and what the history says of them.
type topicSettings struct {
	settings
	// compacted is set if this life of the topic may ever have been.
	compacted bool
	// declared holds the limits of the last event, which has the time declaredAt. It is nil before the first.
	declared   *limits
	declaredAt int64
	// bornAt is the time from which this life of the topic may exist. describedAt and alteredAt are those of the last
	// look at its settings and of their last change, or 0.
	bornAt, describedAt, alteredAt int64
	// askedAt is the time at which the watcher has last asked for them.
	askedAt int64
}

// declareLimits writes an event unless it says nothing new. One with the time of the previous event replaces that.
func (r *Recorder) declareLimits(t *topic, l limits, from int64) {
	if t.declared != nil && *t.declared == l {
		return
	}
	t.declared, t.declaredAt = &l, max(from, t.declaredAt)
	value := map[string]int64{}
	for name, limit := range map[string]int64{"age_ms": l.ageMillis, "bytes": l.bytes, "tombstone_ms": l.tombstoneMillis} {
		if limit != unlimited {
			value[name] = limit
		}
	}
	r.topicEvent(t, history.LimitsEvent, value, t.declaredAt)
}

// tightenLimits adds the limits of some settings to those that are declared.
func (r *Recorder) tightenLimits(t *topic, s settings, from int64) {
	old, added := *cmp.Or(t.declared, new(t.inForce())), s.inForce()
	r.declareLimits(t, limits{min(old.ageMillis, added.ageMillis), min(old.bytes, added.bytes), min(old.tombstoneMillis, added.tombstoneMillis)}, from)
	t.compacted = t.compacted || s.compacts
}

// beginSettings gives a new life of a topic the settings that it probably has.
func (r *Recorder) beginSettings(t *topic, s settings, from int64) {
	t.settings, t.compacted, t.bornAt, t.describedAt, t.alteredAt = s, s.compacts, from, 0, 0
	r.declareLimits(t, s.inForce(), from)
}

// learnSettings records the reply to a request that was sent at the given time.
func (r *Recorder) learnSettings(t *topic, s settings, asked int64) {
	if asked < max(t.bornAt, t.describedAt) {
		return
	}
	if t.alteredAt == 0 && t.declaredAt <= t.bornAt && (t.describedAt == 0 || asked < t.bornAt+2*settingsDelay) {
		// The earlier settings were assumed, or may have been those of the deleted topic.
		t.compacted = t.compacted || s.compacts
		r.declareLimits(t, s.inForce(), t.bornAt)
	} else {
		r.tightenLimits(t, s, t.describedAt)
	}
	t.settings, t.describedAt = s, asked
	r.liftLimits(t, asked)
}

// liftLimits declares only the current limits, if every broker has had them at the given time.
func (r *Recorder) liftLimits(t *topic, asked int64) {
	if asked >= t.alteredAt+settingsDelay || t.alteredAt == 0 {
		r.declareLimits(t, t.inForce(), r.now)
	}
}

// alter records settings that a request may have applied from its call on.
func (r *Recorder) alter(t *topic, s settings, call, now int64) {
	r.tightenLimits(t, s, call)
	t.settings, t.alteredAt = s, now
	r.describeSoon(t, now)
}

// describeSoon makes the watcher ask for the settings of a topic, and again when every broker must have them.
func (r *Recorder) describeSoon(t *topic, now int64) {
	r.undescribed[t] = now
	r.wakeWatcher()
}

// alteration holds the new values of some settings of a resource.
type alteration struct {
	resource
	values map[string]*string
}

type resource struct {
	kind kmsg.ConfigResourceType
	name string
}

// alterationsOf returns the changes that a request asks for, to settings that can remove or change records.
func alterationsOf(req kmsg.Request) (all []alteration) {
	add := func(kind kmsg.ConfigResourceType, name string, values map[string]*string, replacesAll bool) {
		for key := range values {
			replacesAll = replacesAll || strings.Contains(key, "retention") || strings.Contains(key, "cleanup") || strings.HasSuffix(key, ".type")
		}
		if replacesAll && (kind == kmsg.ConfigResourceTypeTopic && name != "" || kind == kmsg.ConfigResourceTypeBroker) {
			all = append(all, alteration{resource{kind, name}, values})
		}
	}
	switch req := req.(type) {
	case *kmsg.AlterConfigsRequest:
		for i := 0; i < len(req.Resources) && !req.ValidateOnly; i++ {
			values := map[string]*string{}
			for _, config := range req.Resources[i].Configs {
				values[config.Name] = config.Value
			}
			add(req.Resources[i].ResourceType, req.Resources[i].ResourceName, values, true)
		}
	case *kmsg.IncrementalAlterConfigsRequest:
		for i := 0; i < len(req.Resources) && !req.ValidateOnly; i++ {
			values := map[string]*string{}
			for _, config := range req.Resources[i].Configs {
				// Only DescribeConfigs shows the result of the other operations.
				values[config.Name] = nil
				if config.Op == kmsg.IncrementalAlterConfigOpSet {
					values[config.Name] = config.Value
				}
			}
			add(req.Resources[i].ResourceType, req.Resources[i].ResourceName, values, false)
		}
	}
	return all
}

// refusedAlterations returns the resources that a reply, which may be nil, has not changed.
func refusedAlterations(resp kmsg.Response) map[resource]bool {
	refused := map[resource]bool{}
	switch resp := resp.(type) {
	case *kmsg.AlterConfigsResponse:
		for _, r := range resp.Resources {
			refused[resource{r.ResourceType, r.ResourceName}] = isRefusal(r.ErrorCode)
		}
	case *kmsg.IncrementalAlterConfigsResponse:
		for _, r := range resp.Resources {
			refused[resource{r.ResourceType, r.ResourceName}] = isRefusal(r.ErrorCode)
		}
	}
	return refused
}

// topicsOf returns the topics whose settings a resource may decide.
func (r *Recorder) topicsOf(of resource) []*topic {
	if of.kind == kmsg.ConfigResourceTypeTopic {
		return []*topic{r.topicOf(of.name, topicID{})}
	}
	return r.sortedTopics()
}

func (c *connection) alterConfigs(req kmsg.Request) (completion, error) {
	alterations, call := alterationsOf(req), c.lock()
	defer c.mu.Unlock()
	return func(resp kmsg.Response) error {
		refused, now := refusedAlterations(resp), c.lock()
		defer c.mu.Unlock()
		for _, a := range alterations {
			for _, t := range c.topicsOf(a.resource) {
				s := t.settings
				for name, value := range a.values {
					if a.kind == kmsg.ConfigResourceTypeTopic {
						s.set(name, value)
					}
				}
				if !refused[a.resource] {
					c.alter(t, s, call, now)
				}
			}
		}
		return nil
	}, nil
}

// describeSettings learns those of some topics, if the broker tells them.
func (r *Recorder) describeSettings(ctx context.Context, topics []*topic) {
	if len(topics) == 0 {
		return
	}
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, t := range topics {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: t.name, ConfigNames: settingNames})
	}
	asked := r.lock()
	r.mu.Unlock()
	resp, _ := req.RequestWith(ctx, r.own) // the last known settings stand
	r.lock()
	defer r.mu.Unlock()
	for i := 0; resp != nil && i < len(resp.Resources); i++ {
		if t := r.topics[resp.Resources[i].ResourceName]; t != nil && resp.Resources[i].ErrorCode == 0 {
			s := t.settings
			for _, config := range resp.Resources[i].Configs {
				s.set(config.Name, config.Value)
			}
			r.learnSettings(t, s, asked)
		}
	}
	for _, t := range topics {
		r.liftLimits(t, asked)
	}
}

// describeBroker learns how long the brokers keep a commit, if one tells.
func (r *Recorder) describeBroker(ctx context.Context) {
	const name = "offsets.retention.minutes"
	req := kmsg.NewPtrDescribeConfigsRequest()
	r.mu.Lock()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(int(r.someBroker)), ConfigNames: []string{name}}}
	r.mu.Unlock()
	resp, _ := req.RequestWith(ctx, r.own) // Kafka's default stands
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := 0; resp != nil && i < len(resp.Resources); i++ {
		for _, config := range resp.Resources[i].Configs {
			if minutes, err := strconv.ParseInt(orEmpty(config.Value), 10, 32); config.Name == name && err == nil && minutes > 0 {
				r.commitMillis = minutes * time.Minute.Milliseconds()
			}
		}
	}
}
