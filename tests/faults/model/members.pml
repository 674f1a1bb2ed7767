/* Members are replaced, and directories are lost. Then a write commits, and a reader that may lag far behind must find it.
   README.md maps each step to the code.

   At first, members 0 to n-1 hold the ranks. Member n+r is the learner of member r. The write is the last record of the log,
   because any node that has applied a later record knows of the write. secret.pml has crashes, and records after a write. */
#include "model.h"

/* Injected bugs that the search must find. BUG selects one of them. */
#define HeirAcks        1        /* the acknowledgement of a learner counts */
#define HeirAnswers     2        /* readers ask learners too */
#define OldEpoch        3        /* a COMMIT of the epoch before counts */
#define AnyEpoch        4        /* a holder acknowledges a PREPARE of an epoch that it has not applied */
#define QuietConfig     5        /* a CONFIG is no holder change */
#define RemovedIsGone   6        /* a removed member counts as if it had applied the change */
#define OneMoreBehind   7        /* a change is known though k stores have not applied it */
#define OnlyNewest      8        /* only the store that the newest change has replaced counts as one that may keep running */
#define SuccessorSpeaks 9        /* a new store says for the one before it that a change is applied */
#define NoTick         10        /* a reader that has applied another holder change relies on the answers from before */
#define EndedAnswers   11        /* it counts the answer of a store that it knows to be replaced or removed */
/* These are no bugs, but limits of the protocol. */
#define LiarAndLost    12        /* a holder lies, and the process of a lost directory keeps running */
#define LiarAndRemoved 13        /* a holder lies, and the process of a removed member keeps running */
#define LyingHeir      14        /* a spare member lies, and k-1 old processes keep running */

/* The size of the search. */
#if bug(LiarAndLost) || bug(LiarAndRemoved)
#define N 5
#define K 3
#define W 4
#define LIAR 4
#define NAMED 1
#endif
#if bug(LiarAndLost)
#define HEIRS 0
#define JOINS 1
#elif bug(LyingHeir)
#define N 4
#define K 2
#define W 3
#define LIAR 4
#define NAMED 1
#define JOINS 1
#elif bug(OnlyNewest) || bug(SuccessorSpeaks)
#define JOINS 1
#endif
#ifndef N                        /* with K and W */
#define N 3
#define K 2
#define W 2
#endif
#ifndef HEIRS                    /* members that are replaced */
#define HEIRS 1
#endif
#ifndef NAMED                    /* the learners are named from the beginning: that saves a CONFIG for each */
#define NAMED 0
#endif
#ifndef STAY                     /* the learners never take over */
#define STAY bug(LyingHeir)
#endif
#ifndef JOINS                    /* directories that are lost */
#define JOINS 0
#endif
#ifndef LIAR                     /* the member that lies. Then no old process keeps running but its own, and if it holds a rank, k + w must be n + 2 */
#define LIAR NOBODY
#endif
#define NOBODY  99
#define MEMBERS (N + HEIRS)
#define STORES  (MEMBERS + JOINS) /* store m is the first one of member m */

/* The log. Offsets count from 1; 0 means: not yet. */
byte last;
byte configs, changes;           /* the offsets of CONFIGs, and of holder changes: one bit each */
byte named[N];                   /* where the learner of a rank was named */
byte removed[N];                 /* where it got the rank, and the first holder was removed */
byte joins;
byte since[STORES];              /* where a store became active, unless it is a member's first */
byte ended[STORES];              /* where it was replaced, or its member removed */
bool committed;

/* The stores. */
byte whose[STORES];
bool stopped[STORES];
byte applied[STORES];            /* how many records */
bool staged[STORES];             /* it has the write on its disk, and acknowledges it once it knows enough */
byte known;                      /* all holder changes up to here are known, as somebody has found out */

/* The write. */
bool begun;
byte epoch;                      /* the offset of the CONFIG that PREPARE names */
byte awaited;                    /* the newest holder change that a store had applied when it staged the write */

/* The reader. */
bool reading, answered;
byte reader;                     /* how many records it has applied */
byte holders;                    /* whom it asks: one bit for each member */
byte asked;                      /* its newest holder change when it asked */
byte turn;                       /* the member whose answer comes next, or never */
byte answers;
byte place;                      /* the largest one that they name */
bool undecided;                  /* one of them names the write as staged */

#define by(p, at)      (p && p <= (at))
#define member(s)      (s < MEMBERS -> s : whose[s])
#define rank(m)        (m % N)
#define owns(m, at)    ((m >= N) == by(removed[rank(m)], at))
#define inherits(m, at) (m >= N && (NAMED || by(named[rank(m)], at)) && !owns(m, at))
#define exists(s)      (s < MEMBERS || since[s])
#define runs(s)        (exists(s) && !stopped[s])
#define inForce(s, at) (exists(s) && since[s] <= at && !by(ended[s], at))
#define lies(s)        (member(s) == LIAR)

inline newest(set, at, out) { out = at; do :: out && !has(set, out) -> out-- :: else -> break od; skip }
inline stop(s) { stopped[s] = 1; applied[s] = 0; staged[s] = 0 }

/* A COMMIT of the epoch before is void, so the gateway starts over. */
inline config() {
  last++; configs = configs | 1 << last; changes = changes | !bug(QuietConfig) << last;
  if :: !bug(OldEpoch) -> begun = 0; epoch = 0; awaited = 0; for (EACH(STORES)) { staged[i] = 0 } :: else fi; skip
}

#define m member(_pid)
#define CURRENT  (!committed && exists(_pid) && !ended[_pid])
#define LOSABLE  (CURRENT && joins < JOINS && (m <= HEIRS + joins || m >= N || m == LIAR))   /* the other holders are alike */
#define LEAVES   (CURRENT && m < HEIRS && (NAMED || named[rank(m)]) && !STAY)
#define MAY_GO_ON (LIAR == NOBODY || lies(_pid) || BUG >= LiarAndLost)
inline lose() {
  last++; changes = changes | 1 << last; ended[_pid] = last; x = MEMBERS + joins; joins++;
  whose[x] = m; since[x] = last; applied[x] = last; printf("record %d: store %d takes the place of store %d\n", last, x, _pid)
}
inline remove() {
  config(); removed[rank(m)] = last; ended[_pid] = last; printf("record %d: member %d is removed, and %d gets its rank\n", last, m, N + m)
}

active [STORES] proctype Store() {
end: do
  :: d_step { runs(_pid) && !lies(_pid) && !reading && applied[_pid] < last ->
       applied[_pid]++; printf("store %d applies record %d\n", _pid, applied[_pid]);
       if :: ended[_pid] == applied[_pid] -> stop(_pid) :: else fi;
       if :: committed && applied[_pid] == last -> staged[_pid] = 0 :: else fi }
  :: d_step { !committed && !NAMED && _pid < HEIRS && !named[rank(_pid)] ->
       config(); named[rank(_pid)] = last; printf("record %d: member %d is the learner for %d\n", last, N + _pid, _pid) }
  :: d_step { LEAVES -> remove(); stop(_pid) }
  :: d_step { LEAVES && MAY_GO_ON -> remove(); printf("the process of store %d goes on\n", _pid) }
  :: d_step { LOSABLE -> lose(); stop(_pid) }
  :: d_step { LOSABLE && MAY_GO_ON -> lose(); printf("the process of store %d goes on\n", _pid) }
  :: d_step { begun && runs(_pid) && !lies(_pid) && !staged[_pid] && (owns(m, applied[_pid]) || inherits(m, applied[_pid])) ->
       newest(configs, applied[_pid], x); newest(changes, applied[_pid], y);
       if
       :: x == epoch || bug(AnyEpoch) -> staged[_pid] = 1; awaited = (y > awaited -> y : awaited); printf("store %d stages the write\n", _pid)
       :: else
       fi }
  :: d_step { reading && answers < K && m == turn && has(holders, m) && runs(_pid) && (inForce(_pid, reader) || bug(EndedAnswers)) ->
       if
       :: lies(_pid) -> printf("store %d answers that it knows of nothing\n", _pid)
       :: else ->
          newest(changes | 1 << last, applied[_pid], x); place = (x > place -> x : place);
          undecided = undecided || staged[_pid]; printf("store %d answers: offset %d, staged %d\n", _pid, x, staged[_pid])
       fi;
       answers++; holders = holders & ~(1 << m) }
  od
}
#undef m

/* Somebody asks the members about the holder change at this offset. It has taken the holders and the active stores a little
   later, and the changes up to base are known to it. Whoever does not answer can only keep the change from being known. */
#define change (_pid - STORES + 1)
hidden byte base, ownersAt, storesAt, behind, replaced, old, said, first;
inline count() {
  behind = 0; replaced = 0; old = 0;
  for (j : 0 .. MEMBERS-1) {
    said = 0; first = NOBODY;                                     /* it has applied the change, says a store that is active since first */
    for (EACH(STORES)) {
      if
      :: exists(i) && member(i) == j ->
         if :: since[i] <= storesAt -> x = since[i] :: else fi;
         if :: runs(i) && applied[i] >= change && !said -> said = 1; first = since[i] :: else fi;
         old = old + (runs(i) && ended[i] > base)
      :: else
      fi
    }
    if
    :: j < N && by(removed[rank(j)], storesAt) ->
       replaced = replaced + (removed[j] > base && !bug(RemovedIsGone) && (removed[j] == change || !bug(OnlyNewest)))
    :: else ->
       if
       :: !owns(j, ownersAt) || first <= base || said && (bug(SuccessorSpeaks) || bug(OnlyNewest) && x != change)
       :: else -> if :: x > base && (said || x == change) -> replaced++ :: else -> behind++ fi
       fi
    fi
  }
}
active [2*HEIRS + JOINS] proctype Known() {
end: do
  :: d_step { begun && has(changes, change) && change > known && LIAR == NOBODY ->
       z = 0;
       for (base : 0 .. known) { for (storesAt : change .. last) { for (ownersAt : change .. storesAt) {
         count();
         if
         :: behind + replaced < K + bug(OneMoreBehind) -> z = 2
         :: else -> if :: !behind && old < K && !z -> z = 1 :: else fi  /* the code takes old < K for granted: TooManyOld in secret.pml */
         fi
       } } }
       if :: z -> known = change; printf("the holder changes up to record %d are known\n", known) :: else fi;
#if LIAR == NOBODY && HEIRS + JOINS >= K
       witness(z == 1)                                            /* a change is known though k stores were replaced at once */
#endif
     }
  :: d_step { begun && has(changes, change) && change > known && LIAR != NOBODY ->
       known = change; printf("member %d says that the holder changes up to record %d are known\n", LIAR, known) }
  od
}

active proctype Write() {
end: do
  :: d_step { !begun && !committed -> begun = 1; newest(configs, last, epoch); printf("a write begins, with the CONFIG of record %d\n", epoch) }
  :: d_step { begun && awaited <= known ->
       x = 0;
       for (EACH(STORES)) { x = x + ((staged[i] || lies(i)) && inForce(i, last) && (owns(member(i), last) || bug(HeirAcks))) }
       if
       :: x >= W -> last++; committed = 1; begun = 0; epoch = 0; awaited = 0; known = 0; printf("record %d: the write is committed\n", last)
       :: else
       fi }
  od
}

/* The answers come in the order of the members: those to one read do not depend on each other. */
inline pass() { for (EACH(STORES)) { if :: exists(i) && member(i) == turn -> stop(i) :: else fi } holders = holders & ~(1 << turn); turn++ }
active proctype Reader() {
end: do
  :: atomic { committed && !reading ->
       do :: reader < last -> reader++ :: break od; skip;
       d_step { for (EACH(MEMBERS)) { holders = holders | (owns(i, reader) || bug(HeirAnswers) && inherits(i, reader)) << i }
                printf("a reader takes the list of holders behind record %d\n", reader) }
       do :: reader < last -> reader++ :: break od; skip;
       d_step { reading = 1; newest(changes, reader, asked); printf("it asks them behind record %d\n", reader) } }
  :: d_step { reading && turn < MEMBERS -> pass() }
  :: d_step { reading && reader < last -> reader++; printf("the reader applies record %d\n", reader) }
  :: d_step { turn == MEMBERS && answers == K && reader >= place && (!undecided || reader == last) && !answered ->
       newest(changes, reader, x);
       witness(undecided && asked == last-1);                     /* the newest holders name the write as staged */
       witness(joins == JOINS && (!HEIRS || STAY || removed[0]) && !asked);   /* the reader asks before the changes */
#if K + W == N + 1 && LIAR == NOBODY
       witness(reader < last);                                    /* only a BARRIER shows it */
#endif
       if :: x != asked && !bug(NoTick) -> reader = last; printf("the reader appends a BARRIER, and applies it\n") :: else fi;
       printf("the reader answers behind record %d\n", reader);
       assert(reader == last);                                    /* it knows of the write */
       answered = 1 }
  od
}
