package gatherfs

import _ "purgelab/internal/suite" // seeds the property tests
