/* The intrusive list. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "util/list.h"

struct item {
    char name;
    struct list_link link; /* not first, so that its offset counts */
};

/* The list has these names, from both ends. */
static void assert_order(const struct list *list, const char *names)
{
    size_t n = 0;
    LIST_FOR_EACH (struct item, at, list, link) {
        assert_int_equal(at->name, names[n++]);
    }
    assert_int_equal(n, strlen(names));
    assert_int_equal(list_is_empty(list), n == 0);
    for (struct list_link *at = list->last; at != NULL; at = at->previous) {
        assert_true(n > 0);
        assert_int_equal(LIST_ITEM(at, struct item, link)->name, names[--n]);
    }
    assert_int_equal(n, 0);
}

static void test_list_insertion_at_each_place_keeps_order(void **state)
{
    struct item a = {.name = 'a'}, b = {.name = 'b'}, c = {.name = 'c'};
    struct item d = {.name = 'd'}, e = {.name = 'e'};
    struct list list = {NULL, NULL};
    (void)state;
    assert_order(&list, "");
    list_prepend(&list, &b.link);
    assert_order(&list, "b");
    list_prepend(&list, &a.link);
    list_append(&list, &d.link);
    assert_order(&list, "abd");
    list_insert(&list, &b.link, &c.link);
    list_insert(&list, &d.link, &e.link);
    assert_order(&list, "abcde");
}

static void test_list_removal_at_each_place_keeps_order(void **state)
{
    struct item items[] = {
        {.name = 'a'}, {.name = 'b'}, {.name = 'c'}, {.name = 'd'}};
    struct list list = {NULL, NULL};
    (void)state;
    for (size_t i = 0; i < sizeof items / sizeof *items; i++) {
        list_append(&list, &items[i].link);
    }
    list_remove(&list, &items[1].link);
    assert_order(&list, "acd");
    assert_null(items[1].link.previous);
    assert_null(items[1].link.next);
    list_remove(&list, &items[3].link);
    assert_order(&list, "ac");
    list_remove(&list, &items[0].link);
    assert_order(&list, "c");
    list_remove(&list, &items[2].link);
    assert_order(&list, "");
}

static void test_list_pop_returns_the_first_until_empty(void **state)
{
    struct item a = {.name = 'a'}, b = {.name = 'b'};
    struct list list = {NULL, NULL};
    (void)state;
    list_append(&list, &a.link);
    list_append(&list, &b.link);
    assert_ptr_equal(LIST_ITEM(list_pop(&list), struct item, link), &a);
    assert_order(&list, "b");
    assert_ptr_equal(list_pop(&list), &b.link);
    assert_order(&list, "");
    assert_null(LIST_ITEM(list_pop(&list), struct item, link));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_list_insertion_at_each_place_keeps_order),
        cmocka_unit_test(test_list_removal_at_each_place_keeps_order),
        cmocka_unit_test(test_list_pop_returns_the_first_until_empty),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
