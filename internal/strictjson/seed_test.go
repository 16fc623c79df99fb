package strictjson

import _ "purgelab/linearizability/suite" // seeds the property tests
