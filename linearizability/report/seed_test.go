package report

import _ "purgelab/linearizability/suite" // seeds the property tests
