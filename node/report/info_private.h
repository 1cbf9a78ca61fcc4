/*
 * The sections of INFO that have a file of their own, and the code that they
 * share; internal to node/report. If a pointer in struct info_facts is NULL, a
 * section omits the lines that need it, instead of printing 0.
 */
#ifndef NODE_REPORT_INFO_PRIVATE_H
#define NODE_REPORT_INFO_PRIVATE_H

#include "node/report/info.h"
#include "node/report/report.h"

static inline enum face info_face(const struct info_facts *f)
{
    return f->process != NULL ? f->process->face : FACE_DEFAULT;
}

/* info_storage.c */
void info_put_memory(struct report *r, const struct info_facts *f);
void info_put_persistence(struct report *r, const struct info_facts *f);
void info_put_keyspace(struct report *r, const struct info_facts *f);

/* info_replication.c */
void info_put_replication(struct report *r, const struct info_facts *f);

/* info_condition.c: the health of the voters, and the changes of the leader */
void info_put_condition(struct report *r, const struct condition *c);

/* info_stats.c */
void info_put_stats(struct report *r, const struct info_facts *f);
void info_put_calls(struct report *r, const struct info_facts *f);
void info_put_errors(struct report *r, const struct info_facts *f);
void info_put_latency(struct report *r, const struct info_facts *f);

#endif
