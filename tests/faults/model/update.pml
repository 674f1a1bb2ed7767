/* Updates of one secret overlap. Each compares its value with a version that may be stale, and the log checks that this
   version is still live. Or it follows an undecided write with another value. README.md maps each step to the code.

   A request may be sent twice under its idempotency key. Each copy may pause between any two steps. */
#include "model.h"

/* Injected bugs that the search must find. BUG selects one of them. */
#define WriteUnchecked   1       /* the log does not check the version that a write was compared with */
#define KeepUnchecked    2       /* nor that of a KEEP which the gateway could not confirm */
#define DoubtDiffers     3       /* a read that fails counts as a different value */
#define OwnNextKey       4       /* after a rejection, each copy goes on under a key of its own */
#define FollowsNumber    5       /* a write that follows another checks only the number of its version */

/* The size of the search. */
#ifndef REQUESTS
#define REQUESTS 3
#endif
#ifndef COPIES                   /* more than REQUESTS */
#define COPIES (REQUESTS + 1)
#endif

/* What the log has stored under an idempotency key. */
#define NONE      0
#define OVERTAKEN 1
#define ANSWERED  2

byte version;                    /* the live one */
byte value[REQUESTS + 1];        /* of each version; the first is 0 */
typedef Keys { byte at[2 * REQUESTS + 1] }
Keys outcome[REQUESTS];          /* under the key of a request, and under those derived from it */
bool effect[REQUESTS];

/* To keep the search small, only copy 0 follows another, namely copy 1, and only under its first key. */
byte announced;                  /* the version that the undecided write of copy 1 would make, or 0 */
bool fromLeader;                 /* copy 1 has made the live version */

#define request (_pid % REQUESTS)
#define wanted  (1 + request % 2)
#define stored  outcome[request].at[key]
#define holds   (seen == version && (!follows || fromLeader || bug(FollowsNumber)))

active [COPIES] proctype Copy() {
  byte key, seen;
  bool planned, keeps, follows;

end: do
  :: d_step { !planned && stored == OVERTAKEN -> key++; printf("copy %d goes on under key %d\n", _pid, key) }
  :: !planned && stored == ANSWERED -> break
  :: d_step { !planned && seen < version -> seen++; printf("the gateway of copy %d applies version %d\n", _pid, seen) }
  :: d_step { !planned ->        /* its gateway may not have applied the outcome of the key yet */
       planned = 1; keeps = (value[seen] == wanted);
       announced = (_pid == 1 && !keeps -> seen + 1 : announced);
       printf("copy %d compares with version %d; the same: %d\n", _pid, seen, keeps) }
  :: d_step { !planned && _pid == 0 && key == 0 && announced ->
       planned = 1; follows = 1; seen = announced;
       printf("copy 0 follows copy 1\n") }
  :: d_step { !planned && bug(DoubtDiffers) -> planned = 1; keeps = 0; printf("copy %d cannot read\n", _pid) }
  :: d_step { planned ->
       printf("the log gets a COMMIT of copy %d\n", _pid);
       if
       :: stored != NONE && !(bug(OwnNextKey) && key > 0) -> witness(key > 0 && stored == ANSWERED)
       :: else ->
          if
          :: holds || bug(WriteUnchecked) && !keeps || bug(KeepUnchecked) && keeps ->
             assert(!effect[request]);                             /* a request takes effect once */
             assert(keeps == (value[version] == wanted)); /* it makes a version exactly if its value is new */
             witness(keeps && key > 0);
             witness(!keeps && key > 0);
             witness(follows);
             if :: !keeps -> version++; value[version] = wanted; fromLeader = (_pid == 1) :: else fi;
             effect[request] = 1; stored = ANSWERED
          :: else -> stored = OVERTAKEN; printf("it is overtaken\n")
          fi
       fi;
       planned = 0; keeps = 0; follows = 0; announced = (_pid == 1 -> 0 : announced); seen = version }
  od
}
