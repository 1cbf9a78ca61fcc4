/* The changes of leader in a cluster that no driver controls. One that the
 * benchmark has not asked for becomes a fault, named by what the old leader
 * did:
 *
 *   leader-lost     it closed its connection: killed, crashed or stopped
 *   leader-silent   it did not answer: frozen, or unreachable from here
 *   leader-changed  it still answers, or it is none of the endpoints
 *   no-leader       no successor was seen until the end of the run
 *
 * Such a fault lasts until the old leader answers again.
 *
 * The benchmark cannot see why a leader fails. So the program that causes a
 * fault can first write a word, such as "kill", into the cause file. The next
 * change of leader gets that word as its cause, and lasts at least until the
 * word is removed. */
#ifndef BENCH_CLUSTER_CHANGES_H
#define BENCH_CLUSTER_CHANGES_H

#include <stdint.h>

/* The monitor is open. cause_file is retained; NULL: there is none. */
void changes_begin(uint64_t now, const char *cause_file);
void changes_step(uint64_t now);
/* Pass the faults to faults_add_observed. */
void changes_end(uint64_t now);

#endif
