/* One secret, with writes, replaced stores and a strict read. README.md maps each step to the code.

   n holders keep shards, w of them acknowledge a write, and k of them answer a read. The log has only the records that matter
   here: the verdict of each write, and JOINs. All nodes apply these in the same order, so the number of records that a node has
   applied determines what it knows.

   Messages may be late or lost, and any process may stop: each step happens at any time, or never. */
#include "model.h"

/* Injected bugs that the search must find. BUG selects one of them. */
#define FewerAcks       1        /* w-1 acknowledgements are enough */
#define DeniedTooEarly  2        /* a client is told that nothing took effect, and COMMIT still counts */
#define RevokedTooLate  3        /* a write is aborted though COMMIT was handed over, or its shard dropped by the holder's own clock */
#define LateCommit      4        /* COMMIT counts when the time of its transaction is over */
#define OldAcks         5        /* acknowledgements of a replaced store count */
#define SameStore       6        /* a store that lost rows keeps running under its id */
#define EarlyAnswer     7        /* a new store answers before it has applied its JOIN */
#define NoStaged        8        /* holders do not name what they have staged */
#define OneStaged       9        /* they name one staged write only */
#define NoDecided      10        /* they do not name the newest change that they know */
#define UnnamedRevoked 11        /* they do not name what was aborted */
#define NoOwners       12        /* they do not name the newest holder change */
#define OldAnswers     13        /* answers count though the reader has learned of a holder change since */
#define UnknownOwners  14        /* holders acknowledge after a holder change that few others know */
#define TwoAtOnce      15        /* a new store need not know of the holder changes after its own */
#define TwoProcesses   16        /* a process keeps running in a directory that another one has, too: a copy, or a volume that was moved */
#define TooManyOld     17        /* k old processes keep running beside the new ones */

/* The size of the search. */
#ifndef N                        /* with K and W */
#define N 3
#define K 2
#define W 2
#endif
#ifndef WRITES
#if bug(OneStaged)
#define WRITES 2
#else
#define WRITES 1
#endif
#endif
#ifndef JOINS                    /* stores that replace another one */
#if bug(TwoAtOnce) || bug(TooManyOld)
#define JOINS 2
#else
#define JOINS 1
#endif
#endif
#ifndef CHEAT                    /* gateways commit what they have called without effect and aborted */
#define CHEAT bug(UnnamedRevoked)
#endif
#ifndef ALL_COMMIT               /* no write ends without effect: that can only make a reader wait */
#define ALL_COMMIT (bug(OneStaged) || bug(TwoAtOnce) || bug(TooManyOld))
#endif
#define STORES (N+JOINS)         /* the first N are there from the beginning */

/* The log. Offsets count from 1; 0 means: not yet. */
byte last;
byte over[WRITES];               /* where a write was decided, or its time was over */
bool committed[WRITES];
byte joins;
byte joined[STORES];             /* where a store became active */
byte replaced[STORES];           /* where another one replaced it */
byte since[STORES];              /* where its directory became active, if the holder had another one before: a holder change */
byte old;                        /* old processes that keep running beside the new one */

/* The stores. */
byte heir[STORES];               /* the store that it replaced */
bool stopped[STORES];
byte applied[STORES];            /* how many records */
byte known;                      /* all holder changes up to here are known, as somebody has found out */
typedef OfStore { byte at[STORES] }
OfStore row[WRITES];
#define NONE    0
#define STAGED  1                /* with the shard */
#define REVOKED 2                /* without it */

/* The gateways. */
OfStore ack[WRITES];
bool denied[WRITES];             /* the client was told that nothing took effect */

/* The reader: a node that may be far behind. */
byte reader;                     /* how many records it has applied */
bool reading;
byte newest;                     /* the newest write in the log when the read began */
byte answers, heard;             /* how many holders have answered, and which */
byte decided;                    /* the newest change of the secret that they named */
byte staged;                     /* the writes that they named, one bit each */

#define isOver(t, at)  (over[t] && over[t] <= at)
#define exists(s)      (s < N || joined[s])
#define runs(s)        (exists(s) && !stopped[s])
#define inForce(s, at) (exists(s) && joined[s] <= at && (!replaced[s] || replaced[s] > at))
#define holder(s)      (s < N -> s : heir[s])

inline newestWrite(at, out) {
  out = 0; for (EACH(WRITES)) { if :: committed[i] && isOver(i, at) && over[i] > out -> out = over[i] :: else fi }
}
inline newestOwners(at, out) {
  out = 0; for (EACH(STORES)) { if :: joined[i] <= at && since[i] > out -> out = since[i] :: else fi }
}
inline stop(s) { for (EACH(WRITES)) { row[i].at[s] = NONE } stopped[s] = 1; applied[s] = 0 }

/* The next store replaces _pid. Holders are alike, so store 0 is replaced first. */
#define REPLACEABLE (joins < JOINS && exists(_pid) && !replaced[_pid] && (_pid <= joins || _pid >= N))
inline join() {
  for (EACH(WRITES)) { ack[i].at[_pid] = ack[i].at[_pid] && bug(OldAcks) }
  last++; x = N + joins; joins++;
  heir[x] = holder(_pid); joined[x] = last; replaced[_pid] = last; applied[x] = (bug(EarlyAnswer) -> 0 : last)
}

/* Store _pid asks the others about the holder changes that it has applied. As far as it knows already, those up to
   base are known. */
inline judgeOwners(base) {
  newestOwners(applied[_pid], z); x = 0; y = 0;                   /* x: behind, y: replaced */
  for (EACH(STORES)) {
    if
    :: inForce(i, applied[_pid]) && since[i] <= base && !(runs(i) && applied[i] >= z) -> x++
    :: inForce(i, applied[_pid]) && since[i] > base -> if :: since[i] == z || runs(i) && applied[i] >= z || bug(TwoAtOnce) -> y++ :: else -> x++ fi
    :: else
    fi
  }
  if
  :: z > known && (x == 0 || x + y < K) -> known = z; printf("store %d finds that the holder changes up to record %d are known\n", _pid, z)
  :: else
  fi
}

active [STORES] proctype Store() {
end: do
  :: d_step { runs(_pid) && applied[_pid] < last ->
       applied[_pid]++; printf("store %d applies record %d\n", _pid, applied[_pid]);
       for (EACH(WRITES)) { if :: over[i] == applied[_pid] -> row[i].at[_pid] = NONE :: else fi }
       if :: replaced[_pid] == applied[_pid] -> stop(_pid) :: else fi }
  :: d_step { REPLACEABLE ->
       join(); since[x] = since[_pid]; if :: !bug(TwoProcesses) -> stop(_pid) :: else fi;
       printf("store %d crashes; %d goes on in its directory, by record %d\n", _pid, x, last) }
  :: d_step { REPLACEABLE ->
       join(); since[x] = last; stop(_pid);
       printf("store %d is lost; %d takes its place by record %d\n", _pid, x, last) }
  :: d_step { REPLACEABLE && old < K-1 + bug(TooManyOld) ->
       join(); since[x] = last; old++;
       printf("store %d takes the place of %d by record %d, but the old process goes on\n", x, _pid, last) }
  :: d_step { bug(SameStore) && joins < JOINS && runs(_pid) -> joins++; for (EACH(WRITES)) { row[i].at[_pid] = NONE } skip }
  :: d_step { runs(_pid) && known < last -> judgeOwners(0) }
  :: d_step { runs(_pid) && known < last -> judgeOwners(known) }
  :: d_step { reading && answers < K && runs(_pid) && !(heard >> holder(_pid) & 1) && inForce(_pid, reader) ->
       newestOwners(applied[_pid], x); newestOwners(reader, y);
       if
       :: x <= y || bug(NoOwners) ->
          answers++; heard = (answers < K -> heard | 1 << holder(_pid) : 0); printf("store %d answers the reader\n", _pid);
          newestWrite(applied[_pid], x); if :: x > decided && !bug(NoDecided) -> decided = x :: else fi;
          for (EACH(WRITES)) {
            if
            :: row[i].at[_pid] == NONE || bug(NoStaged) || bug(UnnamedRevoked) && row[i].at[_pid] == REVOKED -> skip
            :: else -> staged = staged | 1 << i; if :: bug(OneStaged) -> break :: else fi
            fi
          }
       :: else                                                    /* the reader has to apply that change, and asks again */
       fi }
  od
}

#define t ((_pid-STORES) / STORES)
#define s ((_pid-STORES) % STORES)
active [WRITES*STORES] proctype Staging() {                       /* write t at store s */
end: do
  :: d_step { runs(s) && row[t].at[s] == NONE && !over[t] ->      /* what is staged after the end only makes readers wait */
       newestOwners(applied[s], x);
       if
       :: x <= known || bug(UnknownOwners) ->
          row[t].at[s] = STAGED; ack[t].at[s] = !replaced[s] || bug(OldAcks); printf("store %d stages and acknowledges write %d\n", s, t)
       :: else
       fi }
  :: d_step { (denied[t] || bug(RevokedTooLate)) && runs(s) && row[t].at[s] == STAGED ->
       row[t].at[s] = REVOKED; printf("store %d removes the shard of write %d, which is aborted\n", s, t) }
  od
}
#undef t
#undef s

#define t (_pid - STORES - WRITES*STORES)
#define TURN (t == 0 || over[t-1])                                /* writes are alike: they are named in the order of their ends */
inline finish() { for (EACH(STORES)) { ack[t].at[i] = ack[t].at[i] && bug(LateCommit) } last++; over[t] = last; denied[t] = 0 }

active [WRITES] proctype Write() {
end: do
  :: d_step { TURN && (!over[t] || bug(LateCommit) && !committed[t]) && (!denied[t] || bug(DeniedTooEarly) || CHEAT) ->
       x = 0; for (EACH(STORES)) { if :: ack[t].at[i] -> x++ :: else fi }
       if
       :: x >= W - bug(FewerAcks) ->
          printf("write %d is committed by record %d\n", t, last+1);
#if !CHEAT
          assert(!denied[t]);                                     /* what was called without effect has none */
          x = 0; for (EACH(STORES)) { if :: ack[t].at[i] -> assert(row[t].at[i] == STAGED); x++ :: else fi }
          assert(x >= W);                                         /* w holders have it on the disk */
#else
          witness(denied[t]);
#endif
          witness(t == WRITES-1 && committed[0] == (t > 0));      /* all commit */
          committed[t] = 1; finish()
       :: else
       fi }
#if !ALL_COMMIT
  :: d_step { !over[t] && !denied[t] -> denied[t] = 1; printf("the client of write %d is told that nothing took effect\n", t) }
  :: d_step { TURN && !over[t] -> finish(); printf("write %d can have no effect behind record %d\n", t, last) }
#endif
  od
}
#undef t

inline forget() { answers = 0; heard = 0; decided = 0; staged = 0 }
active proctype Reader() {
end: do
  :: d_step { !reading -> newestWrite(last, newest); reading = 1; printf("a read begins; the newest write is that of record %d\n", newest) }
  :: d_step { reading && reader < last ->
       newestOwners(reader, x); reader++; newestOwners(reader, y); printf("the reader applies record %d\n", reader);
       if :: x != y && !bug(OldAnswers) -> forget() :: else fi }
  :: d_step { reading && answers == K && reader >= decided ->
       x = 0; for (EACH(WRITES)) { if :: has(staged, i) && !isOver(i, reader) -> x = 1 :: else fi }
       if
       :: !x ->
          newestWrite(reader, x); printf("the reader answers with the write of record %d\n", x);
          assert(x >= newest);                                    /* not older than what was acknowledged before */
          witness(newest && staged && !decided);                  /* only what is staged leads to the write */
          witness(newest && decided && !staged);
#if JOINS
          witness(joins == JOINS && newest > joined[STORES-1] && since[STORES-1]);   /* the write came after a holder change */
#endif
          forget(); reading = 0; newest = 0; reader = 0
       :: else
       fi }
  od
}
