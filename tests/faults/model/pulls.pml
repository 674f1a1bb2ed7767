/* Nodes lose Kafka, pull records from the other holders, and return to Kafka. k-1 holders are hostile, and so is a
   member that was removed. Kafka may lose the end of its log once, and then takes other records at those offsets.
   README.md maps each step to the code.

   Members 0 to HONEST-1 are honest holders, the others up to N-1 are hostile ones, and member N was removed. */
#include "model.h"

/* Injected bugs that the search must find. BUG selects one of them. */
#define FewerVotes      1        /* k-1 votes are enough */
#define VotesTwice      2        /* a holder that sends a record again has another vote */
#define RemovedVotes    3        /* a member votes that the newest CONFIG does not name */
#define OffsetIsEnough  4        /* votes for different records at one offset add up */
#define AnyDigest       5        /* a record is applied although its voters had another state before it */
#define ChecksOldCursor 6        /* the hand back checks the last record from Kafka, and not the last applied one */
#define ChecksOnlyEnd   7        /* it checks only that the log is long enough */
#define ReadsOldCursor  8        /* it reads on from where the consumer was suspended */

/* The size of the search. */
#ifndef N
#define N 3
#define K 2
#endif
#ifndef RECORDS                  /* 4 at most */
#define RECORDS 3
#endif
#define HONEST (N - K + 1)

/* A record stands for its body, append time and leader epoch. A history has two bits for each offset, and is its own digest. */
#define FIRST  1                 /* Kafka has ordered it at this offset */
#define SECOND 2                 /* the same, after the loss */
#define FORGED 3                 /* any other, such as a signed record with another offset or time */
#define at(history, offset) ((history) >> 2 * (offset) & 3)
#define before(history, offset) ((history) & (1 << 2 * (offset)) - 1)

byte kafka, length;
byte former;                     /* the history that Kafka had before the loss, or 0 */

#define READING 0
#define PULLING 1
#define STOPPED 2
byte mode[HONEST];
byte history[HONEST], next[HONEST];
byte cursor[HONEST];             /* the next offset of its consumer */
bool crashed;

/* The tallies of different nodes and records do not affect each other, so the model keeps one at a time. */
byte puller, record, voters, votes;
inline forget() { puller = 0; record = 0; voters = 0; votes = 0 }

inline apply(n, r) {
  history[n] = history[n] | (r) << 2 * next[n];
  next[n]++;
  assert(history[n] == before(kafka, next[n]) || history[n] == before(former, next[n]));   /* Kafka has ordered all of it so */
  if :: puller == n -> forget() :: else fi
}

active proctype Kafka() {
end: do
  :: d_step { length < RECORDS ->
       kafka = kafka | (former -> SECOND : FIRST) << 2 * length;
       length++;
       printf("Kafka orders a record at offset %d\n", length - 1) }
  :: atomic { !former && length > 0 ->
       former = kafka;
       length--;
       do :: length > 0 -> length-- :: break od;
       d_step {
         kafka = before(kafka, length);
         printf("Kafka loses the records from offset %d on\n", length);
         for (EACH(HONEST)) { mode[i] = PULLING }                /* each consumer has to check its cursor at the new leader */
         skip } }
  od
}

#define checked (bug(ChecksOldCursor) -> cursor[n] : next[n])
#define continues (checked <= length && (checked == 0 || bug(ChecksOnlyEnd) || at(kafka, checked - 1) == at(history[n], checked - 1)))

proctype Node(byte n) {
end: do
  :: d_step { mode[n] == READING && cursor[n] < length && next[n] < RECORDS ->
       printf("%d reads offset %d from Kafka\n", n, cursor[n]);
       x = at(kafka, cursor[n]);
       cursor[n]++;
       apply(n, x) }
  :: atomic { mode[n] != STOPPED && next[n] < RECORDS ->
       forget();
       puller = n;
       if :: record = FIRST :: record = SECOND :: record = FORGED fi }
  :: d_step { mode[n] != STOPPED && puller == n && votes >= K - bug(FewerVotes) ->
       printf("%d applies record %d at offset %d with %d votes\n", n, record, next[n], votes);
       mode[n] = PULLING;
       apply(n, record);
       witness(cursor[n] == 0 && next[n] == RECORDS) }
  :: d_step { mode[n] == PULLING && continues ->
       printf("%d returns to Kafka\n", n);
       assert(history[n] == before(kafka, next[n]));             /* its appends can hide no loss */
       witness(cursor[n] < next[n]);
       mode[n] = READING;
       cursor[n] = (bug(ReadsOldCursor) -> cursor[n] : next[n]) }
  /* A node that takes the broker for stale leaves this step out, and pulls on. */
  :: d_step { mode[n] == PULLING && !continues ->
       printf("%d finds that Kafka has lost records, and stops\n", n);
       witness(cursor[n] == 0);
       mode[n] = STOPPED }
  :: d_step { !crashed && next[n] > 0 ->
       printf("%d crashes, and loses its last record\n", n);
       crashed = 1;
       next[n]--;
       history[n] = before(history[n], next[n]);
       cursor[n] = next[n];
       mode[n] = PULLING;
       if :: puller == n -> forget() :: else fi }
  od
}

#define me (m % HONEST)
#define same_record (at(history[me], next[puller]) == record || bug(OffsetIsEnough))
#define same_digest (before(history[me], next[puller]) == history[puller] || bug(AnyDigest))
#define sends (m >= HONEST || mode[me] != STOPPED && next[me] > next[puller] && same_record && same_digest)
#define counts (m != puller && (m < N || bug(RemovedVotes)) && (!has(voters, m) || bug(VotesTwice)))

proctype Voter(byte m) {
end: do
  :: d_step { record && votes < K && sends && counts ->
       voters = voters | 1 << m;
       votes++;
       printf("%d counts the vote of %d for record %d\n", puller, m, record) }
  od
}

init {
  byte n;
  atomic {
    for (n : 0 .. HONEST-1) { run Node(n) }
    for (n : 0 .. N) { run Voter(n) } }
}
