/* The steps that rules C1 to C3 and C6 to C8 allow an honest replica (docs/architecture.md). search.pml tries them in
   every order, and replay.pml takes the ones that real replicas recorded.

   A replica is a cosigner key, and a set of replicas is a bit mask. Blocks form a tree. They are numbered depth-first
   from the genesis block 0, so the descendants of b are b+1 to last[b]. */

mtype = { C1_extends, C1_durable, C2_valid, C3_certified, C6_old_quorum, C6_new_quorum, C6_barrier, C7_window,
          C7_start, C7_reports, C7_promise, C7_durable, C7_anchor, C7_others, C7_signing, C7_bound, C7_ask_again,
          C8_config, C8_count, C8_previous, C8_holders, C8_new_keys, no_fork };

NUMBER parent[BLOCKS], last[BLOCKS], height[BLOCKS], config[BLOCKS];
NUMBER members[CONFIGS], quorum[CONFIGS], window[CONFIGS]; /* window is the limit on uncertified blocks */
bool recovery[CONFIGS];
NUMBER invalid;                               /* a block with an invalid record, or 0 */

NUMBER head[KEYS], lock[KEYS], quiet[KEYS];   /* on disk; quiet is the promised height, 0 or UNHEARD */
NUMBER started;                               /* the replicas that have passed the check of C7 */
NUMBER cosigned[BLOCKS];                      /* who has ever cosigned a block; LIARS cosign every block */
bool certified[BLOCKS];
NUMBER newest;                                /* the highest certified block */

hidden int refused;                           /* the rule that forbids the step, which then has no effect */
hidden int i, anchor, signing, kept, holders;

#define BIT(r)        (1 << (r))
#define IN(r, set)    (((set) >> (r)) & 1)
#define QUORUM(set, c) (size[(set) & members[c]] >= quorum[c])
#define FAULTY(c)     ((size[members[c]] - 1) / 3)
#define EXTENDS(b, a) ((a) <= (b) && (b) <= last[a])
#define CHANGES(b)    (config[b] != config[parent[b]])
#define ON(rule)      (WITHOUT != rule)
#define WHEN(condition, action) if :: (condition) -> action :: else -> skip fi
#define REQUIRE(rule, condition) WHEN(ON(rule) && !refused && !(condition), refused = rule)

hidden byte size[SETS];                       /* the number of replicas in each set */

inline genesis() {
	for (i : 1 .. SETS - 1) { size[i] = size[i / 2] + i % 2 }
	certified[0] = true
}

/* The anchor of a block is the highest certified block that it extends. */
inline find_anchor(b) {
	anchor = b;
	do :: !certified[anchor] -> anchor = parent[anchor] :: else -> break od;
	skip
}

/* The property: every certified block is valid, and all are on one chain. */
inline certify(b) {
	PROPERTY((EXTENDS(b, newest) || EXTENDS(newest, b)) && !(invalid && EXTENDS(b, invalid)));
	certified[b] = true;
	WHEN(height[b] > height[newest], newest = b)
}

/* A cosignature counts as soon as it exists, and for ever. */
inline count(r, b) {
	cosigned[b] = cosigned[b] | BIT(r);
	WHEN((QUORUM(cosigned[b] | LIARS, config[b]) || CHANGES(b) && !ON(C6_new_quorum)) &&
	     (QUORUM(cosigned[b] | LIARS, config[parent[b]]) || CHANGES(b) && (recovery[config[b]] || !ON(C6_old_quorum))),
	     certify(b))
}

/* One transaction stores a block and, if the replica cosigns it, the lock. Only a snapshot skips blocks. */
inline commit(r, b, signs) {
	find_anchor(parent[b]);
	REQUIRE(C1_extends, b != head[r] && EXTENDS(b, head[r]) && EXTENDS(b, lock[r]));
	REQUIRE(C2_valid, b != invalid && (EXTENDS(head[r], parent[b]) || certified[b] && !signs && !quiet[r]));
	WHEN(!(CHANGES(b) && recovery[config[b]]),
	     REQUIRE(C6_barrier, !CHANGES(parent[b]) || certified[parent[b]]);
	     REQUIRE(C7_window, height[b] - height[anchor] <= window[config[parent[b]]]));
	WHEN(signs,
	     REQUIRE(C7_start, IN(r, started));
	     REQUIRE(C7_promise, height[b] >= quiet[r]);
	     REQUIRE(C7_anchor, height[anchor] + 1 >= quiet[r]));
	WHEN(!refused,
	     head[r] = b;
	     WHEN(ON(C7_ask_again) && CHANGES(b) && height[b] + window[config[parent[b]]] < quiet[r], quiet[r] = UNHEARD);
	     WHEN(signs, lock[r] = b; count(r, b)))
}

/* A cosignature leaves the replica. */
inline send(r, b) {
	REQUIRE(C1_durable, b == 0 || IN(r, cosigned[b]) && EXTENDS(lock[r], b));
	WHEN(!refused && b != 0, count(r, b))
}

/* A replica treats a block as certified, and so gives answers that depend on it. */
inline answer(b) {
	REQUIRE(C3_certified, certified[b]);
	WHEN(!refused, certify(b))
}

inline crash(r) {
	started = started & ~BIT(r);
	WHEN(!ON(C7_durable), quiet[r] = 0)
}

/* The disk is replaced with a copy from before any promise. */
inline restore(r, b, locked) {
	crash(r);
	head[r] = b; lock[r] = locked; quiet[r] = 0
}

/* Replicas of configuration c have seen cosignatures of r up to a height. "lacre ledger restore" makes it UNHEARD. */
inline start(r, c, heard, seen) {
	REQUIRE(C7_reports, size[(heard | BIT(r)) & members[c]] >= size[members[c]] - FAULTY(c));
	WHEN(!refused,
	     started = started | BIT(r);
	     WHEN(ON(C7_promise) && seen > height[lock[r]] && seen >= quiet[r], quiet[r] = UNHEARD))
}

/* A replica with an old disk hears the highest height that others have applied, and promises a first height. */
inline promise(r, heard, applied, first) {
	signing = LIARS | BIT(r);
	for (i : 0 .. KEYS - 1) { WHEN(height[head[i]] + 1 >= quiet[i], signing = signing | BIT(i)) }
	REQUIRE(C7_reports, QUORUM(heard | BIT(r), config[head[r]]));
	REQUIRE(C7_others, QUORUM(heard & ~BIT(r), config[head[r]]));
	REQUIRE(C7_signing, (heard & ~signing) == 0);
	REQUIRE(C7_bound, first > applied + window[config[head[r]]]);
	WHEN(!refused, quiet[r] = first)
}

/* Root keys continue the ledger from block b. If a survivor holds a block that is dropped, the replicas that may have
   cosigned that block must not be a quorum of b's configuration or, until it is certified, of the previous one. */
inline recover(survivors, b) {
	kept = 0; holders = 0;
	for (i : 0 .. KEYS - 1) {
		WHEN(IN(i, survivors),
		     REQUIRE(C8_config, config[head[i]] == config[b] && IN(i, members[config[b]]));
		     WHEN(EXTENDS(b, lock[i]), kept = kept | BIT(i));
		     WHEN(!EXTENDS(b, (ON(C8_holders) -> head[i] : lock[i])), holders++))
	}
	REQUIRE(C8_count, !holders || !QUORUM(~kept, config[b]));
	REQUIRE(C8_previous, !holders || certified[b] || recovery[config[b]] || !QUORUM(~kept, config[parent[b]]));
	WHEN(!refused, PROPERTY(EXTENDS(b, newest)))
}

/* A new key cosigns the block of a recovery, without the check of C7. */
inline adopt(r, b) {
	REQUIRE(C8_new_keys, CHANGES(b) && recovery[config[b]] && head[r] == 0 &&
	                     (members[config[b]] & members[config[parent[b]]]) == 0);
	WHEN(!refused, head[r] = b; lock[r] = b; count(r, b))
}
