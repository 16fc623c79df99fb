-------------------------- MODULE TransferGroupShows --------------------------
(* The properties of TransferGroup. All those of OrderedGroupShows hold here
   too, including the refinement of Partition. *)
EXTENDS TransferGroup, OrderedGroupShows

(* The state of a replica that has applied the first n ops of the log. *)
Truth(n) == Carried(Newborn, SubSeq(log, 1, n))

(* After an install, a replica has exactly the state as of the snapshot's op. *)
InstallAtomic ==
    [][ last'.a = "CommitInstall" => rep'[last'.r] = Truth(last'.n) ]_all

(* An install lowers the end offset only if it brings a newer generation. *)
NoRewindInstall ==
    [][ last'.a = "CommitInstall" =>
            LET f == rep[last'.r]  g == rep'[last'.r]
            IN g.end >= f.end \/ g.gen > f.gen ]_all

(* No install of an older incarnation, or of an op that the receiver holds. *)
OfferFreshness ==
    [][ last'.a = "CommitInstall" => pull[last'.r].i = Incarnation /\ last'.n > known[last'.r] ]_all

(* A replica sends the messages of the snapshot that it offers, and not what a purge
   or an install has put in their place. *)
OfferIntact == \A s \in Replicas : pin[s] # NoOffer /\ OfThisIncarnation(pin[s]) => SentSegments(s) = pin[s].f.segs

Download(r) ==
    \/ \E s \in Replicas : StageChunk(r, s) /\ pull'[r].got = pull[r].got + 1
    \/ CommitInstall(r, pull[r].n)

(* A download can begin, it continues unless it is stale, and it can be abandoned. *)
CanDownload ==
    \A r \in Replicas :
        /\ \A s \in Replicas : pin[s].n > known[r] => ~ENABLED (StageManifest(r, s) /\ pull'[r].n # pin[s].n)
        /\ pull[r] # NoPull => ENABLED (DropTransfer(r) /\ pull'[r] = NoPull)
        /\ pull[r] # NoPull /\ rep[r].up /\ ~Stale(r) => ENABLED Download(r)

-----------------------------------------------------------------------------
(* Witnesses. Each says that the described situation never occurs, and its model
   must violate it. *)

(* An empty replica installs a snapshot because the log is compacted. *)
NeverFromNothing ==
    [][ ~(last'.a = "CommitInstall" /\ rep[last'.r].applied = 0 /\ dropped > 0) ]_all

(* The chunks of one snapshot come from two replicas. *)
NeverFromTwo ==
    [][ ~(last'.a = "StageChunk" /\ last'.j = 2 /\ rep[last'.s].up
          /\ \E s \in Replicas : s # last'.s /\ s # last'.r /\ ~rep[s].up) ]_all

(* A purge commits during the download of an older snapshot, which is then
   installed. *)
NeverPurgedMeanwhile ==
    [][ ~(last'.a = "CommitInstall" /\ Current.gen > pull[last'.r].f.gen) ]_all

(* A purge in place withdraws a snapshot with a message, which a peer has begun to
   download. *)
NeverWithdraws ==
    [][ ~(last'.a = "PurgeBegin" /\ pin[last'.r] # NoOffer /\ pin[last'.r].f.segs # <<>>
          /\ \E r \in Replicas : pull[r] # NoPull /\ pull[r].got = 0) ]_all

(* A replica refuses a snapshot of the previous incarnation. *)
NeverRefusesOlder ==
    [][ ~(last'.a = "RefuseTransfer" /\ pin[last'.s].i < Incarnation) ]_all

\* The words in which a counterexample reports these expressions.
\* TERM rep'[last'.r]        the state that replica {last'.r} installs
\* REFERENCE Truth(last'.n)  the result of the log through op {last'.n}
\* TERM SentSegments(s)      the list of batches that replica {s} would send
\* REFERENCE pin[s].f.segs   that of its offer
\* TERM pull[last'.r].i      the incarnation of the installed snapshot
\* REFERENCE Incarnation     the current one
\* HARM NeverWithdraws: ~(pull[r] # NoPull)  replica {r} has begun to download a snapshot
\* HARM NeverWithdraws: ~(pull[r].got = 0)  replica {r} has no chunk of it yet
\* HARM NeverWithdraws: ~(last'.a = "PurgeBegin")  a replica that offers a snapshot begins a purge
=============================================================================
