/* Every order of the steps in rules.pml, on every tree with two branches of HEIGHT blocks. search_test.go sets:

   LIARS      the replicas that lie             WINDOW   the limit on uncertified blocks
   NEXT       the replicas after a change, or 0 DISKS    how often a disk is replaced with an old copy
   RECOVER    1 to try every recovery           UNSIGNED 1 if replicas may also store blocks without cosigning them
   INVALID    1 if one branch is invalid        WITHOUT  the rule or assumption to remove, or 0 */

#define NUMBER  byte
#define KEYS    (NEXT / 16 + 4)
#define SETS    32
#define BLOCKS  (2 * HEIGHT + 1)
#define CONFIGS 2
#define UNHEARD 255
#define PROPERTY(holds) assert(holds)
#include "rules.pml"

mtype = { at_most_F, honest_survivors, intact_survivors, survivors_hold_all, /* the assumptions */
          C6_overlap };

byte disks;              /* replaced so far */
byte old, undetected;    /* replicas with an old disk that have not started yet, and that started without noticing */
byte who, block, set;    /* the choices of one step */
hidden int j, top;

#define CHOOSE(x, from, to) x = from; do :: x < to -> x++ :: break od; skip
#define SHOW(text, a, b) WHEN(!refused, printf(text, a, b))

/* Blocks 1 to HEIGHT are one branch. The other leaves it after block fork. Each may change the replicas once. */
inline grow(fork, change1, change2) {
	genesis();
	last[0] = 2 * HEIGHT - fork;
	for (j : 1 .. last[0]) {
		parent[j] = (j == HEIGHT + 1 -> fork : j - 1);
		last[j] = (fork < j && j <= HEIGHT -> HEIGHT : last[0]);
		height[j] = height[parent[j]] + 1;
		config[j] = config[parent[j]] || height[j] == (j <= HEIGHT -> change1 : change2);
		printf("block %d follows block %d, with configuration %d\n", j, parent[j], config[j])
	}
	members[0] = 15; members[1] = NEXT;
	for (j : 0 .. 1) { window[j] = WINDOW; quorum[j] = (size[members[j]] + FAULTY(j)) / 2 + ON(C6_overlap) }
	invalid = INVALID * (HEIGHT + 1)
}

/* The engine delivers any block to any replica. */
inline deliver(signs) {
	j = signs && IN(who, members[config[block]] | members[config[parent[block]]]);
	commit(who, block, j);
	WHEN(refused == C7_start || refused == C7_promise || refused == C7_anchor,
	     refused = 0; j = 0; commit(who, block, 0));
	WHEN(!refused, printf("%d stores block %d, cosigns: %d\n", who, block, j))
}

inline roll_back() {
	j = block;
	do :: j && !IN(who, cosigned[j]) -> j = parent[j] :: else -> break od;
	restore(who, block, j);
	disks++; old = old | BIT(who);
	SHOW("%d is restored to block %d\n", who, block)
}

/* Peers may have missed or forgotten any cosignature, so an old disk may always go undetected. */
inline restart(seen) {
	j = undetected | (seen -> 0 : old & BIT(who));
	REQUIRE(at_most_F, size[(LIARS | j) & members[0]] <= FAULTY(0) && size[(LIARS | j) & members[1]] <= FAULTY(1));
	WHEN(!refused, crash(who); start(who, 0, members[0], seen); undetected = j; old = old & ~BIT(who));
	SHOW("%d restarts, detects an old disk: %d\n", who, seen != 0)
}

/* Liars report height 0, and the replica promises as little as it may. */
inline ask() {
	top = height[head[who]];
	for (j : 0 .. KEYS - 1) { WHEN(IN(j, set) && height[head[j]] > top, top = height[head[j]]) }
	promise(who, set, top, top + WINDOW * ON(C7_bound) + 1);
	WHEN(!refused, printf("%d hears the set %d and promises height %d\n", who, set, quiet[who]))
}

/* The survivors' keys sign nothing after a recovery, and the other replicas could have taken their later steps before
   it. So it is enough to check each recovery in each state. A survivor that rejoined with its old key would go on. */
inline try_recovery() {
	top = false;
	for (j : 0 .. KEYS - 1) {
		WHEN(IN(j, set),
		     REQUIRE(honest_survivors, !IN(j, LIARS));
		     REQUIRE(intact_survivors, !IN(j, old | undetected) && height[lock[j]] >= quiet[j]);
		     top = top || EXTENDS(head[j], newest))
	}
	REQUIRE(survivors_hold_all, top);
	SHOW("the set %d survives and tries to continue from block %d\n", set, head[who]);
	recover(set, head[who]);
	for (j : 0 .. KEYS - 1) { WHEN(!ON(C8_new_keys) && !refused && IN(j, set & ~kept), head[j] = 0; lock[j] = 0) }
	skip
}

#define STEP(condition, step) d_step { refused = 0; WHEN(condition, step); who = 0; block = 0; set = 0 }
#define NEXT_BLOCK (parent[block] == head[who])

init {
	atomic {
		CHOOSE(who, 0, HEIGHT - 1); CHOOSE(block, 0, (NEXT -> HEIGHT : 0)); CHOOSE(set, 0, block);
		STEP(true, grow(who, block, set); started = SETS - 1)
	}
	do :: atomic {
		CHOOSE(who, 0, KEYS - 1);
		if
		:: IN(who, LIARS) -> who = 0
		:: else -> if
			:: CHOOSE(block, 1, last[0]); if
				:: STEP(NEXT_BLOCK || !ON(C1_extends), deliver(true))
				:: UNSIGNED -> STEP(true, deliver(false))
				:: NEXT_BLOCK -> STEP(true, send(who, block); SHOW("%d sends a cosignature of block %d\n", who, block))
				fi
			:: STEP(true, answer(head[who]); SHOW("%d answers from block %d\n", who, head[who]))
			:: STEP(true, restart(0))
			:: IN(who, old) -> STEP(true, restart(UNHEARD))
			:: disks < DISKS -> CHOOSE(block, 0, head[who]); STEP(EXTENDS(head[who], block), roll_back())
			:: quiet[who] == UNHEARD -> CHOOSE(set, 1, BIT(KEYS) - 1); STEP((set & ~started) == 0, ask())
			:: RECOVER -> CHOOSE(set, 1, BIT(KEYS) - 1); STEP(IN(who, set), try_recovery())
			fi
		fi
	} od
}
