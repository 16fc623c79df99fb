package crashfs

import _ "purgelab/internal/suite" // seeds the property tests
