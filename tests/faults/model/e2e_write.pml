/* An end-to-end client prepares a write itself, hands COMMIT to a liar, and learns the outcome from the holders.
   README.md maps each step to the code.

   The first k-1 ranks lie, and the transaction id names one of them as gateway. They acknowledge anything and store nothing.
   With an ordinary token, they can send a PREPARE of their own under the client's id. Once they have the random bytes, they append
   either COMMIT, at any time. The last rank can get a new store. A CONFIG with a new member ends the transaction as its time does.
   To start over is to believe that the write had no effect, so one attempt stands for all. */
#include "model.h"

/* Injected bugs that the search must find. BUG selects one of them. */
#define CoordinatorAborts 1      /* the node that the id names may abort the client's write */
#define AnyAuthor       2        /* a holder stages a PREPARE whose author is not the caller */
#define CoordinatorDraws 3       /* that node draws the random bytes */
#define AnyCaller       4        /* the client accepts a verdict that names another caller */
#define FewReports      5        /* it believes k-1 reports */
#define BelievesRefusal 6        /* it believes the holder that says that it has not appended COMMIT */
#define UndecidedDenies 7        /* it takes "not decided" for an outcome */
#define EpochDenies     8        /* it starts over when k holders have a new epoch, without their verdict from the same snapshot */
#define ForgottenDenies 9        /* it takes "forgotten" for "no effect" */
#define OldStoreAcks   10        /* the acknowledgement of a replaced store counts */

/* The size of the search. */
#ifndef N                        /* with K and W */
#define N 4
#define K 2
#define W 3
#endif
#define LIARS  (K - 1)
#define HONEST i : LIARS .. N-1
#define OURS   1                 /* the client's PREPARE */
#define THEIRS 2                 /* the liars' */

mtype = { Undecided, Committed, Rejected, Foreign, Expired, Forgotten };

/* The log has up to three records that matter: the verdict, the end of the time or the epoch, and the end of the day. */
mtype verdict = Undecided;
bool effect;                     /* the client's write is committed */
bool over, forgotten, replaced;

/* The honest holders. */
byte row[N];                     /* which PREPARE is staged */
bool shard[N];                   /* it has the client's shard */
byte acks[3];                    /* of each PREPARE, by active stores: one bit for each holder */

/* The client. */
byte received;                   /* acknowledgements; it cannot tell those of a replaced store */
bool handed;                     /* COMMIT has shown the random bytes */
bool succeeded, denied;          /* what it has told its caller */

inline size(set) { x = LIARS; for (HONEST) { x = x + has(set, i) } skip }
inline check() { assert(!succeeded || effect); assert(!denied || !effect) }

/* A holder may lag, so it stages whatever the log has decided. */
#define h (_pid + LIARS)
inline stage(p) { row[h] = p; acks[p] = acks[p] | 1 << h; printf("holder %d acknowledges PREPARE %d\n", h, p) }
active [N - LIARS] proctype Holder() {
end: do
  :: d_step { !row[h] -> stage(OURS); shard[h] = 1; received = received | 1 << h }
  :: d_step { !row[h] -> stage(THEIRS) }
  :: d_step { shard[h] && bug(CoordinatorAborts) -> shard[h] = 0; printf("holder %d removes the shard of the aborted write\n", h) }
  :: d_step { h == N-1 && !replaced ->
       replaced = 1; row[h] = 0; shard[h] = 0; printf("holder %d has a new store\n", h);
       for (EACH(3)) { acks[i] = acks[i] & ~(!bug(OldStoreAcks) << h) } skip }
  od
}
#undef h

inline commit(p, result) {
  size(acks[p]);
  if
  :: x >= W ->
     verdict = (p == OURS || bug(AnyAuthor) || bug(AnyCaller) -> result : Foreign);
     effect = p == OURS && result == Committed; printf("PREPARE %d is decided: %e\n", p, result);
     y = 0; for (HONEST) { y = y + shard[i] }
     assert(!effect || y >= W - LIARS);                            /* the honest among the w have their shards */
     check()
  :: else
  fi
}
#define OPEN (verdict == Undecided && !over && (handed || bug(CoordinatorDraws)))
active proctype Log() {
end: do
  :: d_step { OPEN -> commit(OURS, Committed) }
  :: d_step { OPEN -> commit(OURS, Rejected) }
  :: d_step { OPEN -> commit(THEIRS, Committed) }
  :: d_step { !over -> over = 1; printf("the time is over, or a CONFIG brings a new member\n") }
  :: d_step { over && !forgotten -> forgotten = 1; printf("the outcome is forgotten\n") }
  od
}

/* An honest holder reports the status at any offset, also if it is replaced or removed. The liars add k-1 to any report. */
#define TRUE_ONCE(r) (r == Undecided || r == verdict || r == Expired && over && (verdict == Undecided || bug(EpochDenies)) || r == Forgotten && forgotten)
#define WAITING      (!succeeded && !denied)
#define REPORTED(r)  (WAITING && handed && LIARS + TRUE_ONCE(r) >= K - bug(FewReports))
inline deny(why) { denied = 1; printf("the client says that nothing took effect: %e\n", why); check() }

active proctype Client() {
end: do
  :: d_step { WAITING && !handed -> size(received); if :: x >= W -> handed = 1; printf("the client hands COMMIT to a liar\n") :: else fi }
  :: d_step { WAITING && (!handed || bug(BelievesRefusal)) -> deny(Undecided) }
  :: d_step { REPORTED(Committed) -> succeeded = 1; printf("the client reports success\n"); check(); witness(replaced && over) }
  :: d_step { REPORTED(Rejected) -> deny(Rejected) }
  :: d_step { REPORTED(Foreign) -> deny(Foreign); witness(replaced) }   /* the liars have used the id for their own write */
  :: d_step { REPORTED(Expired) -> deny(Expired); witness(acks[OURS]) } /* they have withheld COMMIT */
  :: d_step { REPORTED(Undecided) && bug(UndecidedDenies) -> deny(Undecided) }
  :: d_step { REPORTED(Forgotten) && bug(ForgottenDenies) -> deny(Forgotten) }
  od
}
