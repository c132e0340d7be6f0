// Turns on one of the mutants that sqlite_mutants.py has written into SQLite. It is compiled once for each.
#include <stdio.h>

#define MUTANTS_MAX 8192

// With MUTANT -1 none is on, and with -2 each is also printed once it would make a difference.
int mutant_is_on(int number) {
    static char is_printed[MUTANTS_MAX];
    if (MUTANT == -2 && !is_printed[number]) {
        is_printed[number] = 1;
        fprintf(stderr, "mutant %d differs\n", number);
    }
    return number == MUTANT;
}

int mutant_check(int first, int holds) {
    return holds != mutant_is_on(first + holds);
}
