package vectors

import _ "purgelab/internal/suite" // seeds the property tests
