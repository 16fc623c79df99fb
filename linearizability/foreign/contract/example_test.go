package contract_test

import (
	"context"
	"fmt"
	"log"
	"strings"

	"purgelab/linearizability/foreign/contract"
)

func ExampleCheck() {
	history := `process,call,return,f,payloads,strategy,position,records
producer,1,2,append,a,,0,
admin,3,4,purge,,,1,
consumer,5,6,poll,,first,0,a
`
	report, err := contract.Check(context.Background(), strings.NewReader(history), "kafka")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(report.Total.Verdict, report.Partitions[0].Class)
	// Output: fail purged message returned
}
