----------------------- MODULE TraceOrderedGroupState -----------------------
(* The variables of TraceOrderedGroup, and their values at the beginning of each
   part of a piece. *)
EXTENDS TransferGroup, TraceGroupRules, TraceJournals, TraceRequests, TraceData, TraceShortcut, TLC

VARIABLES
    piece, cursor,
    incarnation,     \* the index of the current incarnation in this piece, from 1
    startReports,    \* the start of each incarnation, as first reported
    suspect,         \* the replicas that may have lost acknowledged writes
    joining,         \* the new members that have not yet reported Joined
    memberChanges,   \* [op, n, new]: each change's op, voter count and joining replicas
    offers,          \* the snapshots offered in this incarnation
    stateCache       \* the state after every CacheInterval-th op, without segments

traceVars == <<piece, cursor, ruleVars, journalVars, incarnation, startReports, suspect, joining,
               memberChanges, offers, stateCache>>

(* Traces are not checked against the client contract, so no history is kept. *)
TraceRemember(hist, n, o)     == hist
TraceSeen(hist, n, o, before) == before

TraceOpen         == <<>>
TraceMayRejoin(r) == TRUE

(* An empty replica, which has applied only the op that creates the partition. *)
TraceNewborn == [GenerationStart(TraceFirst, 0, <<>>) EXCEPT !.settled = 0]

(* The events of this piece, and the current event. *)
Events == TracePieces[piece]
E      == Events[cursor]

FirstPartInit ==
    /\ GroupRulesInit
    /\ JournalsInit
    /\ incarnation = 1
    /\ startReports = {}
    /\ suspect = {}
    /\ joining = {}
    /\ memberChanges = {}
    /\ offers = {}
    /\ stateCache = <<>>
    /\ dropped = 0
    /\ known = [r \in Replicas |-> 0]
    /\ pin = [r \in Replicas |-> NoOffer]
    /\ pull = [r \in Replicas |-> NoPull]
    /\ ghost_exports = 0
    /\ ghost_installs = 0
    /\ log = TraceLogs[piece][1]
    /\ commit = TraceFirst
    /\ intent = 0
    /\ rep = [r \in Replicas |-> [Newborn EXCEPT !.up = FALSE]]
    /\ last = [a |-> "Init"]
    /\ ghost_hist = <<Fresh(Open)>>
    /\ ghost_last = [a |-> "Init"]
    /\ ghost_crashes = 0

(* A long piece is validated in parts, one per TLC run. TLC prints this state at
   the end of a part, and the next part reads it from TraceCarried. *)
TraceState == [log |-> log, commit |-> commit, intent |-> intent, rep |-> rep,
               last |-> last, ghost_hist |-> ghost_hist, ghost_last |-> ghost_last,
               ghost_crashes |-> ghost_crashes, dropped |-> dropped, known |-> known,
               pin |-> pin, pull |-> pull, ghost_exports |-> ghost_exports,
               ghost_installs |-> ghost_installs, term |-> term,
               electedTerms |-> electedTerms, leaders |-> leaders, mustApply |-> mustApply,
               fsynced |-> fsynced, gaps |-> gaps,
               incarnation |-> incarnation, startReports |-> startReports,
               suspect |-> suspect, joining |-> joining, memberChanges |-> memberChanges,
               offers |-> offers, stateCache |-> stateCache]

CarriedInit(s) ==
    /\ log = s.log
    /\ commit = s.commit
    /\ intent = s.intent
    /\ rep = s.rep
    /\ last = s.last
    /\ ghost_hist = s.ghost_hist
    /\ ghost_last = s.ghost_last
    /\ ghost_crashes = s.ghost_crashes
    /\ dropped = s.dropped
    /\ known = s.known
    /\ pin = s.pin
    /\ pull = s.pull
    /\ ghost_exports = s.ghost_exports
    /\ ghost_installs = s.ghost_installs
    /\ term = s.term
    /\ electedTerms = s.electedTerms
    /\ leaders = s.leaders
    /\ mustApply = s.mustApply
    /\ fsynced = s.fsynced
    /\ gaps = s.gaps
    /\ incarnation = s.incarnation
    /\ startReports = s.startReports
    /\ suspect = s.suspect
    /\ joining = s.joining
    /\ memberChanges = s.memberChanges
    /\ offers = s.offers
    /\ stateCache = s.stateCache

TraceInit ==
    /\ piece \in DOMAIN TracePieces
    /\ cursor = 1
    /\ IF TraceCarried[piece] = <<>> THEN FirstPartInit
       ELSE \E i \in DOMAIN TraceCarried[piece] : CarriedInit(TraceCarried[piece][i])
=============================================================================
