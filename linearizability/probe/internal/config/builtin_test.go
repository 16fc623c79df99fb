package config_test

import _ "purgelab/linearizability/probe/internal/config/builtin"
