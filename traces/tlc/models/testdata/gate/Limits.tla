---- MODULE Limits ----
EXTENDS Integers
VARIABLES low, high
LowSmall  == low < 3
HighSmall == high < 1
====
