/*
 * Detects changes of leader in a cluster whose faults the benchmark does not
 * cause itself. A change that the benchmark has not asked for is reported as a
 * fault, named by what the old leader did:
 *
 *   leader-lost: it closed its connection, so it was killed, crashed or stopped
 *   leader-silent: it did not answer, so it is frozen or unreachable from here
 *   leader-changed: it still answers, or the benchmark does not connect to it
 *   no-leader: no new leader was seen until the end of the run
 *
 * Such a fault lasts until the old leader answers again.
 *
 * The benchmark cannot see why a leader fails. So the program that causes a
 * fault can first write a word, such as "kill", into the cause file. The next
 * change of leader gets that word as its cause, and its fault lasts at least
 * until the word is removed.
 */
#ifndef BENCH_CLUSTER_CHANGES_H
#define BENCH_CLUSTER_CHANGES_H

#include <stdint.h>

/* Begin to watch for changes of leader. The monitor must be open already.
 * cause_file is retained; NULL: there is no such file. */
void changes_begin(uint64_t now, const char *cause_file);
void changes_step(uint64_t now);
/* End the watch, and pass the last fault to faults_add_observed. */
void changes_end(uint64_t now);

#endif
