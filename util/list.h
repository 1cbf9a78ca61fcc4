/* An intrusive, doubly linked list.
 *
 * An item has one struct list_link for each list that it can be in. A zeroed
 * list is empty. No function allocates, and each takes constant time. The
 * caller must know whether an item is in a list, and in which.
 *
 *     struct job { struct list_link link; ... };
 *     list_append(&jobs, &job->link);
 *     LIST_FOR_EACH (struct job, j, &jobs, link) { ... }
 *
 * Thread: any, one at a time for each list. */
#ifndef UTIL_LIST_H
#define UTIL_LIST_H

#include <stdbool.h>
#include <stddef.h>

struct list_link {
    struct list_link *previous, *next; /* NULL at the ends */
};

struct list {
    struct list_link *first, *last; /* NULL: empty */
};

static inline void *list_link_item(struct list_link *link, size_t offset)
{
    return link != NULL ? (char *)link - offset : NULL;
}

/* The item whose `member` is this link; NULL if the link is NULL. */
#define LIST_ITEM(link, type, member)                                          \
    ((type *)list_link_item((link), offsetof(type, member)))

/* Visit all items, from the first. The body must not remove its item. */
/* NOLINTBEGIN(bugprone-macro-parentheses): type and item form a declaration */
#define LIST_FOR_EACH(type, item, list, member)                                \
    for (type *item = LIST_ITEM((list)->first, type, member); item != NULL;    \
         item = LIST_ITEM(item->member.next, type, member))
/* NOLINTEND(bugprone-macro-parentheses) */

static inline bool list_is_empty(const struct list *list)
{
    return list->first == NULL;
}

/* Insert link after `previous`, or as the first if that is NULL. */
static inline void list_insert(struct list *list, struct list_link *previous,
                               struct list_link *link)
{
    struct list_link *next = previous != NULL ? previous->next : list->first;
    link->previous = previous;
    link->next = next;
    *(previous != NULL ? &previous->next : &list->first) = link;
    *(next != NULL ? &next->previous : &list->last) = link;
}

static inline void list_prepend(struct list *list, struct list_link *link)
{
    list_insert(list, NULL, link);
}

static inline void list_append(struct list *list, struct list_link *link)
{
    link->previous = list->last;
    link->next = NULL;
    *(list->last != NULL ? &list->last->next : &list->first) = link;
    list->last = link;
}

/* Remove a link that is in this list, and set its pointers to NULL. */
static inline void list_remove(struct list *list, struct list_link *link)
{
    struct list_link *previous = link->previous;
    struct list_link *next = link->next;
    *(previous != NULL ? &previous->next : &list->first) = next;
    *(next != NULL ? &next->previous : &list->last) = previous;
    link->previous = link->next = NULL;
}

/* Remove the first link and return it; NULL if the list is empty. */
static inline struct list_link *list_pop(struct list *list)
{
    struct list_link *link = list->first;
    if (link != NULL) {
        list->first = link->next;
        *(link->next != NULL ? &link->next->previous : &list->last) = NULL;
        link->next = NULL;
    }
    return link;
}

#endif
