/* Fields of an INFO reply; see info.h. */
#include "cli/cluster/info.h"

#include <stdio.h>
#include <string.h>

#include "cli/output/text.h"
#include "node/resp/number.h"

static const struct {
    const char *name;
    size_t offset;
} numbers[INFO_N_NUMBERS] = {
#define INFO_ROW(field, name) {name, offsetof(struct node_info, field)},
    INFO_NUMBERS(INFO_ROW)
#undef INFO_ROW
};

static const char *const roles[] = {"-",         "leader",  "follower",
                                    "candidate", "learner", "waiting",
                                    "removed",   "halted"};

const char *info_role_name(enum info_role role)
{
    return roles[role];
}

bool info_has(const struct node_info *info, enum info_number number)
{
    return (info->present & (UINT64_C(1) << number)) != 0;
}

uint64_t info_number_value(const struct node_info *info,
                           enum info_number number)
{
    uint64_t v;
    memcpy(&v, (const char *)info + numbers[number].offset, sizeof(v));
    return v;
}

const struct info_voter *info_voter(const struct node_info *info, uint64_t id)
{
    static const struct info_voter none = {
        .commit_us = -1, .priority = -1, .overdue_ms = -1};

    for (unsigned i = 0; i < info->n_voters; i++) {
        if (info->voters[i].id == id) {
            return &info->voters[i];
        }
    }
    return &none;
}

bool info_is_sick(const struct info_voter *voter)
{
    return strcmp(voter->state, "sick") == 0;
}

char *info_text(const char *reply, const char *name, char *out, size_t size)
{
    size_t name_size = strlen(name);
    out[0] = '\0';
    while (*reply != '\0') {
        size_t line = strcspn(reply, "\r\n");
        if (line > name_size && reply[name_size] == ':' &&
            memcmp(reply, name, name_size) == 0) {
            size_t value = line - name_size - 1;
            if (value < size) {
                memcpy(out, reply + name_size + 1, value);
                out[value] = '\0';
            }
            break;
        }
        reply += line + strspn(reply + line, "\r\n");
    }
    return out;
}

bool info_has_field_expiry(const char *reply, unsigned db)
{
    char name[16], line[INFO_TEXT_MAX];

    (void)snprintf(name, sizeof name, "db%u", db);
    const char *at =
        strstr(info_text(reply, name, line, sizeof line), ",subexpiry=");
    at = at != NULL ? at
                    : strstr(line, ",keys_with_volatile_items="); /* Valkey */
    return at != NULL && strchr(at, '=')[1] != '0';
}

/* Find `name`, such as ",state=", in a line. Returns its value, or "". */
static const char *item_of(const char *line, const char *name,
                           char out[INFO_WORD_MAX])
{
    const char *at = strstr(line, name);

    at = at != NULL ? at + strlen(name) : "";
    (void)snprintf(out, INFO_WORD_MAX, "%.*s", (int)strcspn(at, ","), at);
    return out;
}

static int64_t number_of(const char *line, const char *name)
{
    char text[INFO_WORD_MAX];
    int64_t n;

    return number_parse(bytes_of(item_of(line, name, text)), &n) ? n : -1;
}

static void parse_voters(struct node_info *info, const char *reply)
{
    char name[INFO_WORD_MAX], line[INFO_TEXT_MAX], id[INFO_WORD_MAX];

    for (; info->n_voters < CLUSTER_MEMBERS_MAX; info->n_voters++) {
        struct info_voter *v = &info->voters[info->n_voters];

        (void)snprintf(name, sizeof name, "raft_voter%u", info->n_voters);
        info_text(reply, name, line, sizeof line);
        if (text_parse_count(item_of(line, "id=", id), 1, UINT64_MAX, &v->id) !=
            0) {
            return;
        }
        item_of(line, ",state=", v->state);
        item_of(line, ",sickness=", v->sickness);
        v->commit_us = number_of(line, ",commit_us=");
        v->priority = number_of(line, ",priority=");
        v->overdue_ms = number_of(line, ",overdue_ms=");
    }
}

void info_parse(struct node_info *info, const char *reply)
{
    char value[INFO_TEXT_MAX];
    memset(info, 0, sizeof(*info));
    for (unsigned i = 0; i < INFO_N_NUMBERS; i++) {
        uint64_t v;
        info_text(reply, numbers[i].name, value, sizeof(value));
        if (text_parse_count(value, 0, UINT64_MAX, &v) == 0) {
            memcpy((char *)info + numbers[i].offset, &v, sizeof(v));
            info->present |= UINT64_C(1) << i;
        }
    }
    info_text(reply, "clock_offset_ms", value, sizeof(value));
    info->has_clock_offset =
        number_parse(bytes_of(value), &info->clock_offset_ms);
    info_text(reply, "paused_actions", value, sizeof(value));
    info->are_writes_paused = value[0] != '\0' && strcmp(value, "none") != 0;
    info_text(reply, "raft_role", value, sizeof(value));
    for (size_t i = 1; i < sizeof(roles) / sizeof(roles[0]); i++) {
        if (strcmp(value, roles[i]) == 0) {
            info->role = (enum info_role)i;
        }
    }
    info_text(reply, "state_divergence", value, sizeof(value));
    info->divergence = strcmp(value, "diverged") == 0    ? INFO_DIVERGED
                       : strcmp(value, "undecided") == 0 ? INFO_UNDECIDED
                                                         : INFO_AGREES;
    info_text(reply, "cluster_id", info->cluster_id, INFO_TEXT_MAX);
    info_text(reply, "state_hash", info->state_hash, INFO_TEXT_MAX);
    info_text(reply, "raft_leader_address", info->leader_address,
              INFO_TEXT_MAX);
    info_text(reply, "data_address", info->data_address, INFO_TEXT_MAX);
    info_text(reply, "version", info->version, INFO_TEXT_MAX);
    info_text(reply, "feature_level_held_reason", info->level_held_reason,
              INFO_TEXT_MAX);
    info_text(reply, "closed_by", info->closed_by, INFO_WORD_MAX);
    info_text(reply, "raft_leader_change_reason", info->change_reason,
              INFO_WORD_MAX);
    info_text(reply, "raft_leader_change_sickness", info->change_sickness,
              INFO_WORD_MAX);
    parse_voters(info, reply);
    info_text(reply, "raft_refusal", info->refusal, sizeof info->refusal);
}
