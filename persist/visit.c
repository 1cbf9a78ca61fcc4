#include "persist/visit.h"

#include "persist/internal.h"

/* Set a flag, wake the waiting threads, and release `lock`. */
static void publish(struct wal_private *w, bool *flag, bool value)
{
    *flag = value;
    pthread_cond_broadcast(&w->compaction.wake);
    pthread_mutex_unlock(&w->lock);
}

void visit_host_enter(struct wal_private *w)
{
    pthread_mutex_lock(&w->lock);
    while (w->visit.has_host || w->visit.has_visitor) {
        pthread_cond_wait(&w->compaction.wake, &w->lock);
    }
    publish(w, &w->visit.has_host, true);
    compact_enter(w);
}

void visit_host_leave(struct wal_private *w)
{
    visit_forbid(w);
    compact_leave(w);
    pthread_mutex_lock(&w->lock);
    publish(w, &w->visit.has_host, false);
}

void visit_allow(struct wal_private *w)
{
    pthread_mutex_lock(&w->lock);
    publish(w, &w->visit.is_allowed, true);
}

void visit_forbid(struct wal_private *w)
{
    pthread_mutex_lock(&w->lock);
    w->visit.is_allowed = false;
    while (w->visit.has_visitor) {
        pthread_cond_wait(&w->compaction.wake, &w->lock);
    }
    pthread_mutex_unlock(&w->lock);
}

void visit_enter(struct wal_private *w)
{
    struct visit *v = &w->visit;
    bool is_alone;

    pthread_mutex_lock(&w->lock);
    while (v->has_visitor || (v->has_host && !v->is_allowed)) {
        pthread_cond_wait(&w->compaction.wake, &w->lock);
    }
    is_alone = !v->has_host;
    publish(w, &v->has_visitor, true);
    if (is_alone) {
        compact_enter(w);
    }
}

void visit_leave(struct wal_private *w)
{
    pthread_mutex_lock(&w->lock);
    if (!w->visit.has_host) {
        compact_leave(w);
    }
    publish(w, &w->visit.has_visitor, false);
}
