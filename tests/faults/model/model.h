/* What all models share. */

/* BUG is one of the mistakes that a model lists at its top, or 0. */
#ifndef BUG
#define BUG 0
#endif
#define bug(name) (BUG == name)

/* A model in which nothing happens breaks no rule either. So the search must come to each witness with a true condition,
   or run.sh fails. It prints the number of the line, once. */
#ifdef STEPS                     /* steps are played again, where there is no C */
#define witness(condition) skip
#else
#define witness(condition) if :: condition -> c_code { static int seen; if (!seen) seen = printf("witness %d\n", __LINE__); } :: else fi
#endif

hidden byte i, j, x, y, z;       /* for one step only */
#define EACH(n) i : 0 .. (n)-1
#define has(set, n) ((set) >> (n) & 1)
