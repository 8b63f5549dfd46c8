/* Takes the steps that real replicas recorded, and prints each that rules.pml refuses. replay.go defines the sizes and
   writes the input: for each step its line, its kind and five arguments, as decimal numbers that end in a space. */

#define NUMBER  int
#define UNHEARD 1000000000
#define LIARS   0 /* a liar's cosignatures count only if it has recorded them */
#define WITHOUT 0
#define PROPERTY(holds) REQUIRE(no_fork, holds)
#include "rules.pml"

mtype = { old_disk };
chan STDIN;
int field[7], digit, n;

#define KIND field[1]
#define R    field[2]
#define X    field[3]
#define Y    field[4]
#define Z    field[5]

/* A replica finds block b and a lock on its disk. */
inline open(r, b, locked) {
	crash(r);
	if
	:: b == head[r] && locked == lock[r] -> skip
	:: b != head[r] && locked == lock[r] && head[r] == 0 -> commit(r, b, false)
	:: b != head[r] && locked == b && head[r] == 0 -> adopt(r, b)
	:: else -> restore(r, b, locked); refused = old_disk
	fi
}

init {
	genesis();
	do
	:: for (n : 0 .. 6) {
		field[n] = 0;
		do :: STDIN?digit; if :: digit < '0' -> break :: else -> field[n] = 10 * field[n] + digit - '0' fi od
	   }
	   refused = 0;
	   if
	   :: KIND == 'B' -> parent[R] = X; config[R] = Y; height[R] = (R -> height[X] + 1 : 0)
	   :: KIND == 'L' -> last[R] = X
	   :: KIND == 'C' -> members[R] = X; quorum[R] = Y; window[R] = Z; recovery[R] = field[6]
	   :: KIND == 'o' -> open(R, X, Y)
	   :: KIND == 'c' -> commit(R, X, (Y == X))
	   :: KIND == 's' -> send(R, X)
	   :: KIND == 'a' -> answer(X)
	   :: KIND == 'S' -> start(R, Y, X, Z)
	   :: KIND == 'P' -> promise(R, X, Y, Z)
	   :: KIND == 'R' -> recover(R, X)
	   :: else -> break
	   fi;
	   WHEN(refused, printf("refused %d %e\n", field[0], refused))
	od;
	printf("certified %d\n", height[newest])
}
