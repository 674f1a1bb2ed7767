/* One transaction id, and a compromised node (the liar) that holds rank 0. README.md maps each step to the code.

   The id belongs to the liar or to an honest gateway. Two PREPAREs have that id: an honest gateway sends the first, and
   the liar sends either, with any shard. The liar sees every acknowledgement, may write to the log, stores nothing, and gives the
   reader any response. It cannot forge signatures or hashes. members.pml has a liar across a holder change. */
#include "model.h"

/* Injected bugs that the search must find. BUG selects one of them. */
#define ForeignId       1        /* a holder takes a PREPARE under the id of another gateway */
#define ForeignRevoke   2        /* it lets another node abort */
#define NoRights        3        /* it does not authorize the caller */
#define TwoPrepares     4        /* it acknowledges a second PREPARE under one id */
#define UncheckedStage  5        /* it does not check the shard against the digest in PREPARE */
#define UncheckedFill   6        /* after the COMMIT it takes a shard that fits the PREPARE that comes with it */
#define KeepsOther      7        /* it keeps its staged shard though another PREPARE has committed */
#define NoPreimage      8        /* COMMIT needs no random bytes */
#define UnsignedAcks    9        /* an acknowledgement needs no signature */
#define ForeignAcks    10        /* it counts for another rank than that of its store */
#define RepeatedAcks   11        /* it counts twice */
#define OtherPrepare   12        /* it counts for another PREPARE under the same id */
#define FalseShard     13        /* the reader does not check a shard against its digest */
#define LastPlace      14        /* it relies on the last offset that was named, not the largest */
#define EndlessWait    15        /* it waits for a named offset however long that takes */
/* This is no bug, but a limit of the protocol. */
#define TwoLiars       16        /* two holders lie to a reader that is behind */

/* The size of the search. Against one liar k + w must be n + 2. */
#ifndef N                        /* with K and W */
#define N 4
#define K 3
#define W 3
#endif
#if bug(TwoLiars)
#define LIARS 2
#else
#define LIARS 1
#endif
#define HONEST i : LIARS .. N-1

bool own;                        /* the id is the liar's */
bool token;                      /* a caller who may write has shown it a token */

/* The log has one record that matters: the transaction is committed, or can have no effect any more. */
bool over;
byte committed;                  /* which PREPARE: 1 or 2 */

/* The honest holders. */
byte row[N];                     /* which PREPARE is staged */
bool revoked[N];
byte shard[N];                   /* to whose digest it fits: 1, 2 or */
#define GARBAGE 3
bool applied[N];
byte acks[3];                    /* of each PREPARE: one bit for each holder */

/* The honest gateway. */
bool handed;                     /* its COMMIT has shown the random bytes */
bool denied;                     /* it has told its client that nothing took effect */

/* The reader. */
bool reading, reader, answered;  /* reader: it has applied the record */
byte turn;                       /* the holder whose answer comes next, or never */
byte answers;
byte place;                      /* 2 is one that no log has */
bool undecided;
byte shards;                     /* that it has taken */
bool mixed;                      /* one of them is not of the version */

/* A holder gets PREPARE p and shard s. */
inline stage(p, s, byLiar) {
  if
  :: byLiar && !(own || bug(ForeignId)) || byLiar && !(token || bug(NoRights)) || s != p && !bug(UncheckedStage)
  :: else ->
     if
     :: applied[_pid] && committed && (s == committed || bug(UncheckedFill)) ->
        shard[_pid] = s; printf("holder %d takes a late shard, of PREPARE %d\n", _pid, p); assert(s == committed)
     :: !applied[_pid] && !revoked[_pid] && (!row[_pid] || row[_pid] != p && bug(TwoPrepares)) ->
        row[_pid] = p; shard[_pid] = s; acks[p] = acks[p] | !over << _pid; printf("holder %d acknowledges PREPARE %d, with shard %d\n", _pid, p, s);
        assert(own || p == 1)                                      /* the liar cannot keep an honest write from being staged */
     :: else
     fi
  fi
}

#define ON (_pid >= LIARS && !reading)
proctype Holder() {
end: do
  :: d_step { ON && !own -> stage(1, 1, 0) }
  :: d_step { ON -> stage(1, 1, 1) }
  :: d_step { ON -> stage(2, 2, 1) }
  :: d_step { ON -> stage(1, GARBAGE, 1) }
  :: d_step { ON && row[_pid] && !revoked[_pid] && (own || denied || bug(ForeignRevoke)) ->
       revoked[_pid] = 1; shard[_pid] = 0; printf("holder %d removes the shard of the aborted write\n", _pid) }
  :: d_step { ON && over && !applied[_pid] ->
       printf("holder %d applies the record\n", _pid);
       witness(committed && row[_pid] && row[_pid] != committed);  /* it has staged the other PREPARE */
       if :: !committed || row[_pid] != committed && !bug(KeepsOther) -> shard[_pid] = 0 :: else fi;
       applied[_pid] = 1; row[_pid] = 0; revoked[_pid] = 0;
       assert(!shard[_pid] || shard[_pid] == committed) }          /* it has the right shard, or knows that the shard is missing */
  od
}
#undef ON

/* The log gets a COMMIT of PREPARE p, with whatever acknowledgements count most. */
inline commit(p) {
  y = acks[p] | (bug(OtherPrepare) -> acks[3-p] : 0) | (1 << LIARS) - 1; x = 0;
  for (EACH(N)) { x = x + (has(y, i) || bug(UnsignedAcks) || bug(ForeignAcks)) }
  if
  :: (x >= W || bug(RepeatedAcks)) && (own || handed || bug(NoPreimage)) ->
     printf("PREPARE %d is committed\n", p);
     assert(token || !own && p == 1);                              /* a caller wanted it, or has shown a token to the liar */
     assert(own || p == 1 && !denied);                             /* under an honest id only that commits, and not after a 503 */
     x = 0; y = 0;
     for (HONEST) { x = x + (row[i] == p); y = y + (shard[i] == p) }
     assert(x >= W - LIARS && (own || y >= W - LIARS));            /* the honest among the w name it, and have its shards unless the liar wrote it */
     witness(own && p == 2 && acks[1]);                            /* the liar commits the second of two PREPAREs */
     witness(own && !y);                                           /* it writes a version that nobody can read */
     over = 1; committed = p; acks[1] = 0; acks[2] = 0; handed = 0
  :: else
  fi
}

proctype Log() {
end: do
  :: d_step { !over && !own && !handed && !denied ->
       x = 0; for (HONEST) { x = x + has(acks[1], i) }
       if :: x + LIARS >= W -> handed = 1; printf("the gateway hands COMMIT over\n") :: else fi }
  :: d_step { !over && !own && !handed && !denied -> denied = 1; printf("the client is told that nothing took effect\n") }
  :: d_step { !over -> commit(1) }
  :: d_step { !over -> commit(2) }
  :: d_step { !over -> over = 1; acks[1] = 0; acks[2] = 0; handed = 0; printf("the time is over, or the epoch\n") }
  od
}

/* The answers come in the order of the ranks, but for the liar's. A shard that comes in a second round is the same. */
inline take(s) { if :: shards < K && s && (s == committed || bug(FalseShard)) -> shards++; mixed = mixed || s != committed :: else fi }
inline count(at) { if :: answers < K -> answers++; place = (at > place || bug(LastPlace) -> at : place) :: else fi }
inline pass() { row[turn] = 0; revoked[turn] = 0; shard[turn] = 0; applied[turn] = 0; turn++ }
inline lie(at, s) { lied++; count(at); take(s); printf("the liar answers: offset %d, shard %d\n", at, s) }

proctype Reader() {
  byte lied;
end: d_step { committed -> reading = 1; turn = LIARS; token = 0; printf("a read begins\n") }
  do
  :: d_step { turn < N && answers < K -> pass() }
  :: d_step { turn < N ->
       printf("holder %d answers\n", turn);
       undecided = undecided || answers < K && row[turn]; count(applied[turn]); take(shard[turn]); pass() }
  :: d_step { lied < LIARS -> lie(0, GARBAGE) }
  :: d_step { lied < LIARS -> lie(1, committed) }
  :: d_step { lied < LIARS -> lie(2, 3 - committed) }
  :: d_step { answers == K && place > 1 && !bug(EndlessWait) -> place = 0; reader = 1; printf("the reader appends a BARRIER, and applies it\n") }
  :: d_step { !reader -> reader = 1; printf("the reader applies the record\n") }
  :: d_step { answers == K && reader >= place && (reader || !undecided) ->
       printf("the reader answers\n");
       assert(reader);                                             /* it knows of the write */
       assert(!mixed);                                             /* and takes only shards of it */
       witness(shards == K && lied);
       answered = 1 }; break
  :: turn == N && lied == LIARS && answers < K -> break            /* too few have answered. Nowhere else may the reader stay for ever */
  od
}

init {
  atomic {
    if :: own = 1 :: own = 0 fi; if :: token = 1 :: token = 0 fi;
    printf("the id is the liar's: %d; it has a token: %d\n", own, token);
    do :: _nr_pr < N -> run Holder() :: else -> break od;          /* as 1 to n-1 */
    run Log(); run Reader()
  }
}
