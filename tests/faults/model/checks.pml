/* Two .env files. Each reads two secrets from one snapshot and writes one of them, on condition that the versions it read are
   unchanged. Meanwhile other clients create, update, delete and undelete both secrets. README.md maps each step to the code.

   A request may be sent twice under its idempotency key, so two COMMITs for it may arrive at any time. */
#include "model.h"

/* Injected bugs that the search must find. BUG selects one of them. */
#define CheckedEarly    1        /* preconditions are checked when the write is staged, not by the log */
#define OneCheck        2        /* only the first precondition is checked */
#define AbsentUnchecked 3        /* version 0, of a secret that was not there, stands for any */
#define DeletedCounts   4        /* a deleted secret still has its version for a check */
#define NumberedAnew    5        /* a secret that is created again begins with version 1 */
#define NoKey           6        /* the idempotency key is not looked up */
#define RefusalNotKept  7        /* a refusal is no answer for the key */

/* The size of the search. */
#ifndef OTHERS                   /* changes by others */
#define OTHERS 3
#endif

/* The secrets. */
bool live[2];
byte version[2];                 /* the last one */
byte value[2];                   /* of that version: each write has its own, from 1 */
byte others;

/* The files. File f writes secret f. */
typedef OfSecret { byte at[2] }
OfSecret check[2], got[2];       /* the versions and values that it has read; 0: none */
bool sent[2];
byte tries[2];                   /* COMMITs in the log */
bool kept[2];                    /* its key has an answer */
bool done[2], refused[2];

#define current(s) (live[s] -> value[s] : 0)
#define holds(f, s) (check[f].at[s] == (live[s] || bug(DeletedCounts) && check[f].at[s] -> version[s] : 0) || \
                     bug(AbsentUnchecked) && !check[f].at[s] || bug(OneCheck) && s > 0 || bug(CheckedEarly))
inline write(s) {
  version[s] = (!live[s] && bug(NumberedAnew) -> 1 : version[s] + 1); value[s]++; live[s] = 1;
  printf("secret %d gets version %d\n", s, version[s])
}

active [2] proctype File() {
end: do
  :: d_step { !sent[_pid] ->
       sent[_pid] = 1; for (EACH(2)) { check[_pid].at[i] = (live[i] -> version[i] : 0); got[_pid].at[i] = current(i) }
       printf("file %d reads the versions %d and %d, and its write is staged\n", _pid, check[_pid].at[0], check[_pid].at[1]) }
  :: d_step { sent[_pid] && tries[_pid] < 2 ->
       tries[_pid]++; printf("the log gets a COMMIT of file %d\n", _pid);
       if
       :: kept[_pid] && !bug(NoKey) -> witness(refused[_pid] && holds(_pid, 0) && holds(_pid, 1))   /* only the key holds it back */
       :: else ->
          if
          :: holds(_pid, 0) && holds(_pid, 1) ->
             assert(got[_pid].at[0] == current(0) && got[_pid].at[1] == current(1));   /* its reads and its write are one point */
             assert(!done[_pid] && !refused[_pid]);                /* a request has one answer */
             witness(done[1 - _pid] && others == OTHERS);
             write(_pid); done[_pid] = 1; kept[_pid] = 1
          :: else ->
             witness(holds(_pid, _pid) && done[1 - _pid] && !others);   /* each would write what the other has read */
             refused[_pid] = 1; kept[_pid] = !bug(RefusalNotKept); printf("it is rejected\n")
          fi
       fi }
  :: d_step { others < OTHERS -> others++; write(_pid) }
  :: d_step { others < OTHERS && version[_pid] ->
       others++; live[_pid] = !live[_pid]; printf("secret %d is deleted or undeleted; live: %d\n", _pid, live[_pid]) }
  od
}
