/* An end-to-end client reads from the holders itself. It has no copy of the log, so it can only compare their answers.
   README.md maps each step to the code.

   The log has one write and, before or after it, up to two holder changes: member 1 gets a new store, and a learner, member n,
   takes the rank of member 0. The read begins after them. Each record changes what a holder answers, so two answers are equal if
   they come from the same offset. members.pml shows how a change becomes known; here that is one condition. */
#include "model.h"

/* Injected bugs that the search must find. BUG selects one of them. */
#define IgnoresStaged   1        /* a holder answers without the verdict of what it has staged */
#define AnswersUnjoined 2        /* a new store answers before it has applied its JOIN */
#define OnlyVersions    3        /* the client does not compare the newest holder change */
#define CountsLearner   4        /* it counts a member that holds no rank in its CONFIG */
#define OtherConfig     5        /* it counts answers of another epoch than that of its CONFIG */
#define CountsTwice     6        /* it counts two answers of one member */
#define AsksOnlyK       7        /* k answers end the first round, where k + w is n + 1 */
#define OutvotesExtra   8        /* k equal answers win against the extra one, though no holder was sent its offset */
#define KeepsAnswers    9        /* answers of earlier rounds count beside those that have waited for the offset */
#define IgnoresPosition 10       /* a holder does not wait for the offset */
/* These are no bugs, but limits of the protocol. */
#define LiarAndSilence 11        /* a holder lies, k + w is n + 1, and only k holders answer in time */
#define LiarAndZombie  12        /* a holder lies, and the process of a replaced store keeps running */

/* The size of the search. */
#if bug(AnswersUnjoined) || bug(OnlyVersions)
#define JOINS 1
#elif bug(CountsLearner) || bug(OtherConfig)
#define HEIRS 1
#elif bug(LiarAndZombie)
#define N 4
#define K 3
#define W 3
#define LIAR 2
#define JOINS 1
#elif BUG >= CountsTwice
#define N 4
#define K 2
#define W 3
#define LIAR 2
#endif
#ifndef N                        /* with K and W */
#define N 3
#define K 2
#define W 2
#endif
#ifndef JOINS                    /* 1: a store is replaced */
#define JOINS 0
#endif
#ifndef HEIRS                    /* 1: a member is replaced */
#define HEIRS 0
#endif
#ifndef LIAR                     /* the member that lies. Then no old process keeps running but its own */
#define LIAR NOBODY
#endif
#define NOBODY  99
#define MEMBERS (N + HEIRS)
#define NEW     MEMBERS          /* the second store of member 1 */
#define STORES  (MEMBERS + JOINS)
#define OFFSETS (2 + HEIRS + JOINS)
#define QUORUM  (N - W + 2 > K -> N - W + 2 : K)

/* The log. Offsets count from 1; 0 means: not yet. */
byte last, written, joined, configured;

/* The stores. */
byte applied[STORES];
bool staged[STORES];
byte awaited;                    /* the newest holder change that a store had applied when it staged the write */

/* The client. */
bool reading;
bit epoch;                       /* of its CONFIG */
bool again;                      /* this is not its first round */
byte position;                   /* what it has sent in this round */
bool informed;                   /* a quorum of holders had answered before it chose that offset */
byte turn;                       /* the member whose answer comes next, or never */
byte answers, highest;
byte equal[OFFSETS];

#define by(p, at)   (p && p <= (at))
#define member(s)   (s == NEW -> 1 : s)
#define ended(s)    (s == 0 -> configured : (s == 1 -> joined : 0))
#define holds(m, e) (m != (e -> 0 : N))
#define ZOMBIES     (LIAR == NOBODY || bug(LiarAndZombie))
#define runs(s)     (member(s) != LIAR && (s != NEW || joined) && (!ended(s) || ZOMBIES))

/* Sets z to 0 if k stores that were active before a holder change have not applied it. A liar says that all have. */
inline known(change) {
  y = 0;
  for (EACH(STORES)) { y = y + (holds(member(i), by(configured, change-1)) && (i != NEW || by(joined, change-1)) && applied[i] < change) }
  z = z && (!by(change, awaited) || y < K || LIAR != NOBODY)
}

active proctype Log() {
end: do
  :: d_step { !reading && JOINS && !joined ->
       last++; joined = last; applied[STORES-1] = (bug(AnswersUnjoined) -> 0 : last); printf("record %d: member 1 has a new store\n", last) }
  :: d_step { !reading && HEIRS && !configured ->
       last++; configured = last; printf("record %d: member %d takes the rank of member 0\n", last, N);
       for (EACH(STORES)) { staged[i] = staged[i] && written }     /* an undecided write starts over */
       awaited = 0 }
  :: d_step { !written ->
       x = 0;
       for (EACH(STORES)) { x = x + (holds(member(i), configured) && !ended(i) && (staged[i] || member(i) == LIAR && (i != NEW || joined))) }
       z = x >= W; known(joined); known(configured);
       if :: z -> last++; written = last; awaited = 0; printf("record %d: the write is committed\n", last) :: else fi }
  od
}

/* The client gets the state at an offset, and the offset that the holder reports. */
inline take(at, reported) {
  answers++; highest = (reported > highest -> reported : highest);
  y = (bug(OnlyVersions) -> (at < written -> 0 : written) : at);
  equal[y] = equal[y] + (equal[y] < N && (by(configured, at) == epoch || bug(OtherConfig)))
}
#define ASKED (reading && turn < MEMBERS && (holds(turn, epoch) || bug(CountsLearner)))

/* A store answers from any offset that its waits allow. A barrier takes it to the end of the log.
   That it may go back between two rounds only adds cases. */
#define s (_pid - 1)
#define WAITED(at) ((!staged[s] || at >= written || bug(IgnoresStaged)) && (at >= position || at == last || bug(IgnoresPosition)))
inline answer(at) {
  d_step { ASKED && turn == member(s) && runs(s) && applied[s] <= at && at <= last && !by(ended(s), at) && WAITED(at) ->
    printf("store %d answers behind record %d\n", s, at);
    x = at; take(x, x); turn++ }
}
active [STORES] proctype Store() {
end: do
  :: d_step { !written && runs(s) && applied[s] < last && !by(ended(s), applied[s] + 1) ->
       applied[s]++; printf("store %d applies record %d\n", s, applied[s]) }
  :: d_step { !written && runs(s) && !staged[s] && applied[s] >= configured && (s != NEW || applied[s] >= joined) ->
       staged[s] = 1; awaited = (applied[s] > awaited -> applied[s] : awaited); printf("store %d stages the write\n", s) }
  :: answer(0)
  :: answer(1)
  :: answer(2)
  :: answer(3)
  od
}
#undef s

inline lie(at, reported) {
  d_step { ASKED && turn == LIAR && at <= last ->
    printf("the liar answers as behind record %d, with position %d\n", at, reported);
    x = at; take(x, reported);
    if :: bug(CountsTwice) -> take(x, reported) :: else fi;
    turn++ }
}

/* The three ways in which answers suffice. With a liar, the last one is a limit of the protocol. */
#define ALL_AGREE(n)  (n >= QUORUM || n >= K && bug(AsksOnlyK))
#define CAUGHT_UP(n)  (n >= K && again && (informed || bug(OutvotesExtra) && answers > n))
#define NO_EXTRA(n)   (n >= K && answers == n && (LIAR == NOBODY || bug(LiarAndSilence)))

active proctype Client() {
end: d_step { written ->
    reading = 1; printf("a read begins\n");
    for (EACH(STORES)) { applied[i] = (staged[i] && applied[i] < written -> 0 : applied[i]) } skip }   /* this merges equivalent states */
  do
  :: d_step { turn == 0 && configured && !epoch -> epoch = 1; printf("the client takes the new CONFIG\n") }
  :: d_step { turn < MEMBERS -> turn++ }
  :: lie(0, 0)
  :: lie(1, 0)
  :: lie(2, 0)
  :: lie(0, OFFSETS)
  :: d_step { turn == MEMBERS ->
       for (EACH(OFFSETS)) {
         if
         :: ALL_AGREE(equal[i]) || CAUGHT_UP(equal[i]) || NO_EXTRA(equal[i]) ->
            printf("the client accepts the state behind record %d\n", i);
            assert(i >= written);                                  /* it has the write */
            witness(!again);
            witness(again && answers > equal[i] || LIAR == NOBODY);   /* against the liar */
            witness(position > last || LIAR == NOBODY);            /* after a barrier */
            witness(written == OFFSETS-1);                         /* the write follows the holder changes */
            witness(written == 1 && i == OFFSETS-1)                /* or they follow it */
         :: else
         fi;
         equal[i] = (bug(KeepsAnswers) && !again && answers >= QUORUM -> equal[i] : 0)
       }
       again = 1; informed = informed || answers >= QUORUM; position = highest; answers = 0; turn = 0;
       printf("the client asks all holders, with position %d\n", position) }
  od
}
