package faultfs

import _ "purgelab/internal/suite" // seeds the property tests
