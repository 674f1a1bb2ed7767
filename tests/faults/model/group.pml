/* Two writes to one secret in a group. Holders take any subset, a caller may leave at any time, and what the group
   does not commit may go on alone. README.md maps each step to the code. */
#include "model.h"

/* Injected bugs that the search must find. BUG selects one of them. */
#define OneProofForAll  1        /* a holder authorizes the whole group by its first write */
#define SignsRefused    2        /* its tree also has the writes that it has not stored */
#define OnlyFirstPath   3        /* the log takes the signatures of the first write for all */
#define CommitsLeaver   4        /* the record has a write whose caller was told that nothing took effect */
#define RejectsAll      5        /* a rejected write takes the next one with it */
#define SameState       6        /* both writes are judged by the state before the record */
#define OffsetTooEarly  7        /* a node publishes the record's offset after its first write */

/* The size of the search. */
#ifndef N
#define N 3
#define W 2
#endif

/* Sets of writes have one bit for each. */
byte allowed;                    /* the caller has the right */
byte failing;                    /* a precondition is false */
byte left;                       /* the caller was told that nothing took effect */
byte revealed;                   /* its random bytes were handed to the log, so anybody may append it */
byte decided;
byte stored[N], tree[N], alone[N]; /* what a holder has on its disk, has signed in the group, and has signed alone */
bool answered[N];
bool begun, hostile;

byte version[2], offset[2];      /* of a committed write */
byte versions, last;
byte applied, visible;           /* of a node that serves reads: its offset, and its newest version */

hidden byte count, before, spoiled;
inline holders(condition) { count = 0; for (j : 0 .. N-1) { count = count + (condition -> 1 : 0) } skip }

inline decide(t) {
  if
  :: !has(decided, t) ->
     decided = decided | 1 << t;
     if
     :: has(failing, t) || spoiled && bug(RejectsAll) -> spoiled = 1; assert(has(failing, t))
     :: else ->
        holders(has(stored[j], t));
        assert(count >= W && has(allowed, t) && !has(left, t));
        version[t] = (bug(SameState) -> before : versions) + 1;
        versions++; offset[t] = last;
        assert(version[t] == versions);
        witness(spoiled);                                          /* it commits beside a rejected write */
        witness(t == 1 && offset[0] == last)                       /* two versions have one offset */
     fi
  :: else
  fi
}

/* A GROUP of the writes in set, with the signatures of all holders that have signed the tree root. */
inline group(set, root) {
  holders(tree[j] == root);
  x = (bug(OnlyFirstPath) && set == 3 -> 1 : set);
  if
  :: count >= W && (x & root) == x && (set & ~decided) ->
     last++; before = versions; spoiled = 0; printf("record %d is a GROUP of the set %d\n", last, set);
     if :: has(set, 0) -> decide(0) :: else fi;
     if :: has(set, 1) -> decide(1) :: else fi
  :: else
  fi
}

inline stage(offered) {
  x = offered & (bug(OneProofForAll) && has(allowed, 0) -> 3 : allowed);
  answered[_pid] = 1; stored[_pid] = stored[_pid] | x; tree[_pid] = (bug(SignsRefused) && x -> 3 : x);
  printf("holder %d stores the set %d\n", _pid, x)
}
inline stageAlone(set) { stored[_pid] = stored[_pid] | set; alone[_pid] = alone[_pid] | set }
active [N] proctype Holder() {
  begun;
end: do
  :: d_step { !answered[_pid] -> stage(1) }
  :: d_step { !answered[_pid] -> stage(2) }
  :: d_step { !answered[_pid] -> stage(3) }
  :: d_step { has(allowed & ~stored[_pid], 0) -> stageAlone(1) }
  :: d_step { has(allowed & ~stored[_pid], 1) -> stageAlone(2) }
  od
}

#define t (_pid - N)
active [2] proctype Write() {
  begun;
end: do
  :: d_step { !has(revealed, t) && !hostile -> left = left | 1 << t; printf("the caller of write %d leaves\n", t) }
  :: d_step { !has(left, t) || bug(CommitsLeaver) ->
       holders(has(tree[j] | alone[j], t));
       if :: count >= W || hostile -> revealed = revealed | 1 << t :: else fi }
  :: d_step { has(revealed & ~decided, t) ->
       holders(has(tree[j] | alone[j], t));
       if
       :: count >= W -> last++; before = versions; spoiled = 0; printf("record %d is the COMMIT of write %d\n", last, t); decide(t)
       :: else
       fi }
  od
}
#undef t

active proctype Log() {
  atomic { select(allowed : 1 .. 3); select(failing : 0 .. 1); if :: hostile = 1 :: skip fi; begun = 1 }
end: do
  :: d_step { revealed -> group(revealed, 1) }
  :: d_step { revealed -> group(revealed, 2) }
  :: d_step { revealed -> group(revealed, 3) }
  od
}

/* A strict read waits for the offset that a holder reports, and then takes the newest version that it sees. */
active proctype Reader() {
end: do
  :: d_step { applied < last ->
       applied++;
       if :: offset[0] == applied -> visible = version[0] :: else fi;
       if :: offset[1] == applied && !(bug(OffsetTooEarly) && offset[0] == applied) -> visible = version[1] :: else fi;
       assert((offset[0] > applied || visible >= version[0]) && (offset[1] > applied || visible >= version[1])) }
  od
}
