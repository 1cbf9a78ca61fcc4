/* The part of power_cuts.py that runs in the machine.
 *
 * Operation i always sets or deletes the same key, with the same value. So the
 * keys of a state show how many operations it has. Each function ends the
 * program on an error. */
#ifndef TESTS_MACHINE_WORKLOAD_WORKLOAD_H
#define TESTS_MACHINE_WORKLOAD_WORKLOAD_H

#include <stdbool.h>
#include <stdint.h>

enum {
    N_KEYS = 400,
    N_LIVES = 4,    /* of the writer; each ends with a kill or a stop */
    LIFE_OPS = 330, /* operations in a life */
    VALUE_BYTES_MAX = 1300000
};

#define NODE_LOG "/run/cuts/node.log"

/* ---- main.c ---- */

void die(const char *format, ...)
    __attribute__((format(printf, 1, 2), noreturn));
/* Record in the log of the disk that operation i is acknowledged. */
void mark(const char *name, unsigned i);

/* ---- model.c ---- */

/* For each key, the operation that has set it; 0: the key is missing. */
extern unsigned model_versions[N_KEYS];

uint64_t model_random(uint64_t i);
unsigned model_key(unsigned i);
/* The value of operation i, valid until the next call; NULL: it deletes. */
const char *model_value(unsigned i);
void model_apply(unsigned versions[N_KEYS], unsigned i);
/* Check a value that was read, or NULL, and note it in model_versions. */
void model_found(unsigned key, const char *value);
/* Print `name=N`, if model_versions is the state after N operations. */
void model_print_reach(const char *name);

/* ---- node.c and library.c; they work in /mnt ---- */

void node_write(const char *kind);
void node_check(const char *kind);
void library_write(const char *kind);
/* copy: the operation of the last acknowledged wal_backup; 0: none. */
void library_check(unsigned copy);

#endif
