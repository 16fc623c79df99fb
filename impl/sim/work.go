package sim

// eventsPerTrial is the number of events that take about as long as one recovery or seal of a copy of a disk.
const eventsPerTrial = 50

// Work measures what the simulation has cost so far, in events. Unlike a time, it is the same on every machine.
func (c *Cluster) Work() int64 { return int64(c.seq) + eventsPerTrial*c.inspector.trialSteps }
