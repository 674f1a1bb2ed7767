/* The outcome of one request, with void or duplicated COMMITs, a second attempt under a new id, forgotten outcomes, and a
   holder that loads a checkpoint. README.md maps each step to the code.

   In this model the log keeps void records. One holder stands for all, and chance decides whether the acknowledgements of the
   others are enough. Once a COMMIT was handed to the log, anybody may append it again. */
#include "model.h"

/* Injected bugs that the search must find. BUG selects one of them. */
#define DecidedTwice    1        /* a COMMIT of a decided transaction counts */
#define ForgottenEarly  2        /* an outcome is forgotten before the time of its transaction is over */
#define AgainAfterAcks  3        /* the gateway starts over after a COMMIT with too few acknowledgements */
#define MissedDecision  4        /* it misses the decision, and sees a later COMMIT that is void for its time */
#define SilenceDenies   5        /* it says that nothing took effect when the log does not answer */
#define VoidDrops       6        /* a holder removes its shard after a void COMMIT */
#define KeepsRejected   7        /* it keeps the shard of a rejected write */
#define NoSweep         8        /* it keeps what is staged when the time is over */
#define SweepsCommitted 9        /* then it also removes the shard of what was committed after a checkpoint */
#define SweepsForgotten 10       /* or of a transaction whose outcome is forgotten */
#define ForgottenDenied 11       /* an operation whose outcome is forgotten is said to have had no effect */

/* The size of the search. */
#ifndef RECORDS
#define RECORDS 4
#endif

/* The records, each of one try. A COMMIT stands there with its verdict. */
mtype = { Committed, Rejected, VoidAcks, VoidLate, VoidSeen, TimeOver, DayOver };
mtype kind[RECORDS+1];
bit try[RECORDS+1];
byte last;
byte decided[2], late[2], forgotten[2]; /* offsets; late also stands for a CONFIG, after which the epoch is another */
byte versions;

/* What meta.LookupTx says. */
mtype = { None, Expired, Forgotten };
#define by(p, at) (p && p <= at)
#define status(t, at) (by(forgotten[t], at) -> Forgotten : (by(decided[t], at) -> kind[decided[t]] : (by(late[t], at) -> Expired : None)))
#define effect(t) (decided[t] && kind[decided[t]] == Committed)

/* The gateway. */
byte now;                        /* its try; 2 when it has answered */
byte seen;                       /* how many records it has applied */
bool handed[2];
bool denied;                     /* the client was told that nothing took effect */

/* The holder. */
byte applied;
bool row[2], shard[2];
bool acked[2];

inline append(k) { last++; kind[last] = k; try[last] = _pid; printf("record %d, of try %d: %e\n", last, _pid, k) }
inline commit(verdict) {
  if
  :: late[_pid] -> append(VoidLate)                                /* before the next, as in the code */
  :: else ->
     if
     :: decided[_pid] && !forgotten[_pid] && !bug(DecidedTwice) -> append(VoidSeen)
     :: else ->
        append(verdict);
        if :: verdict != VoidAcks -> assert(!decided[_pid]); decided[_pid] = last :: else fi;   /* it is decided once */
        if
        :: verdict == Committed ->
           versions++; assert(versions == 1 && !denied);           /* one request gives one version, and none after a 503 */
           assert(!acked[_pid] || shard[_pid]);                    /* who has acknowledged has the shard */
           witness(_pid == 1 && handed[0]);                        /* the second try commits after a void COMMIT of the first */
           witness(last > 1 && kind[last-1] == VoidAcks && try[last-1] == _pid)
        :: else
        fi
     fi
  fi
}

#define t _pid
#define ROOM (last < RECORDS && (handed[t] || now >= t))
active [2] proctype Try() {
end: do
  :: d_step { ROOM && handed[t] -> commit(Committed) }
  :: d_step { ROOM && handed[t] -> commit(Rejected) }
  :: d_step { ROOM && handed[t] -> commit(VoidAcks) }
  :: d_step { ROOM && !late[t] -> append(TimeOver); late[t] = last }
  :: d_step { ROOM && !forgotten[t] && (late[t] || bug(ForgottenEarly)) -> append(DayOver); forgotten[t] = last }

  :: d_step { now >= t && !acked[t] && status(t, applied) == None ->
       row[t] = 1; shard[t] = 1; acked[t] = 1; printf("the holder stages try %d\n", t) }
  :: d_step { now > t && !handed[t] && row[t] && shard[t] -> shard[t] = 0; printf("the holder removes the shard of try %d, which is aborted\n", t) }
  od
}
#undef t

inline deny() { denied = 1; now = 2; printf("the client is told that nothing took effect\n"); assert(!versions) }
inline again() { if :: now == 0 -> now = 1; printf("the gateway starts over\n") :: else -> deny() fi }
active proctype Coordinator() {
end: do
  :: d_step { now < 2 && !handed[now] -> handed[now] = 1; printf("the gateway hands COMMIT of try %d over\n", now) }
  :: d_step { now < 2 && !handed[now] -> again() }                 /* holders have another epoch */
  :: d_step { now < 2 && (!handed[now] || bug(SilenceDenies)) -> deny() }
  :: d_step { now < 2 && seen < last ->
       seen++; x = (try[seen] == now -> kind[seen] : None); printf("the gateway applies record %d\n", seen);
       if
       :: x == Committed && !bug(MissedDecision) -> now = 2
       :: x == Rejected -> deny()
       :: x == VoidLate || x == VoidAcks && bug(AgainAfterAcks) -> again()
       :: else
       fi }
  od
}

inline sweep() {
  for (EACH(2)) {
    x = status(i, applied);
    if
    :: row[i] && by(late[i], applied) && !bug(NoSweep) ->
       row[i] = 0; shard[i] = shard[i] && (x == Committed && !bug(SweepsCommitted) || x == Forgotten && !bug(SweepsForgotten));
       witness(x == Forgotten && effect(i))                        /* a version has the shard, and the outcome is gone */
    :: else
    fi;
    assert(!acked[i] || !effect(i) || shard[i]);                   /* the shard of a version stays */
    assert(!by(late[i], applied) || !row[i] && (!shard[i] || effect(i) || x == Forgotten));   /* nothing else does */
    /* A client asks here for the operation. */
    assert(!effect(i) || !(x == Expired || x == Forgotten && bug(ForgottenDenied)))
  }
  skip
}
active proctype Holder() {
end: do
  :: d_step { applied < last ->
       applied++; y = try[applied]; z = kind[applied]; printf("the holder applies record %d\n", applied);
       if
       :: z == Committed || z == Rejected && bug(KeepsRejected) -> row[y] = 0
       :: z == Rejected && !bug(KeepsRejected) || z == VoidAcks && bug(VoidDrops) -> row[y] = 0; shard[y] = 0
       :: else
       fi;
       sweep() }
  :: d_step { applied < last -> applied = last; printf("the holder takes the state behind record %d\n", last); sweep() }
  od
}
