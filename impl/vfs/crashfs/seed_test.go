package crashfs

import _ "purgelab/linearizability/suite" // seeds the property tests
