package iggy

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
)

func TestSettingsTakeOnlyFaultsThatIggySurvives(t *testing.T) {
	volatile, buffered := adapter.Settings{"durability": "replicated"}, adapter.Settings{"messages-required-to-save": "1024"}
	for _, c := range []struct {
		config  adapter.Config
		refusal string
	}{
		{adapter.Config{Replicas: 3, Stops: true, Crashes: true, Power: true}, ""},
		{adapter.Config{Settings: volatile, Replicas: 1, Stops: true, Crashes: true}, ""},
		{adapter.Config{Settings: volatile, Replicas: 3, Stops: true, Crashes: true, Sequential: true}, ""},
		{adapter.Config{Settings: volatile, Replicas: 3, Stops: true}, "only between the requests"},
		{adapter.Config{Settings: volatile, Replicas: 1, Power: true}, "no fault of the disk"},
		{adapter.Config{Settings: buffered, Replicas: 1, Stops: true}, ""},
		{adapter.Config{Settings: buffered, Replicas: 1, Stops: true, Crashes: true}, "no kill"},
		{adapter.Config{Settings: buffered, Replicas: 1, Power: true}, "no kill"},
		{adapter.Config{Settings: adapter.Settings{"topic": "recreated"}, Sequential: true}, ""},
		{adapter.Config{Settings: adapter.Settings{"topic": "recreated"}}, "only scripts"},
	} {
		if err := check(&c.config); c.refusal == "" {
			require.NoError(t, err, "%+v", c.config)
		} else {
			require.ErrorContains(t, err, c.refusal, "%+v", c.config)
		}
	}
}

func TestSettingsReachTheTopic(t *testing.T) {
	b := broker{Config: adapter.Config{Settings: adapter.Settings{"durability": "replicated", "messages-required-to-save": "1024"}}}
	require.Equal(t, map[string]string{
		"durability": "replicated", "consumer_offset_durability": "replicated", "messages_required_to_save": "1024",
	}, b.topicOptions())
	require.Equal(t, map[string]string{"enforce_fsync": "false", "messages_required_to_save": "1024"}, b.edgeTopicOptions())
}
