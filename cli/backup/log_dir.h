/* The folder log/ of a backup directory, which `backup --follow` writes:
 *
 *   LOCK                 excludes a second writer
 *   <hour>/<name>.lz4    a round (log_file.h) or a pack (log_pack.h)
 *   END                  a file without entries: how far the log goes
 *   END-<index>-<time>   the END at a start, a stop, a gap or an idle upload
 *   LINKED               a symbolic link has led to the folder (layout.h)
 *   *.tmp                files that are being written
 *
 * A mark is a file END or END-*.
 *
 * END is replaced after the files that it covers are durable. A reader can
 * therefore tell from END whether a copy of the backup lacks its last files.
 * END also records the time of the last round, even if that round stored no
 * entry. No other file is ever changed, and a copy can do without END. */
#ifndef CLI_BACKUP_LOG_DIR_H
#define CLI_BACKUP_LOG_DIR_H

#include "cli/backup/log_file.h"

enum { LOG_DIR_HOUR_SIZE = sizeof "2026-12-26T12" };

/* The suffix of a stub: a local placeholder for a file that is not yet
 * downloaded from a remote (download.h). It is empty, or has only the trailer.
 * A mark that is a stub has only its index and time. */
#define LOG_DIR_STUB ".stub"

/* <first>-<last>[-<since>-<until>][.pack].lz4; format 1 has no times. */
struct log_name {
    uint64_t first, last, since_ms, until_ms;
    bool is_pack;
};

/* The file of one round, alone or in a pack. */
struct log_dir_file {
    uint64_t first, last;
    /* By the clock of the backup, no entry was acknowledged before since_ms,
     * and all were committed by until_ms; 0: unknown. */
    uint64_t since_ms, until_ms;
    char hour[LOG_DIR_HOUR_SIZE];
    struct log_name name;
    uint64_t offset, size; /* in the pack */
    bool is_absent;        /* it is a stub; a pack then counts as one file */
};

struct log_dir {
    char path[FILE_PATH_MAX];
    /* Sorted by first index; their ranges may overlap. */
    struct log_dir_file *files;
    size_t n_files, capacity;
    struct log_position *marks; /* of the files END-* */
    size_t n_marks, marks_capacity;
    /* The last position that the stored log reaches; index 0: none. */
    struct log_position end;
    /* The error from reading END; code 0 if END is valid or there is no log. */
    struct err_info end_damage;
};

/* Returns false for other names, such as the temporary files of a copy. */
bool log_name_parse(const char *text, struct log_name *out);
/* Get the path of f in the folder `log`. Errors: those of file_path. */
int log_dir_path(char out[FILE_PATH_MAX], const char *log,
                 const struct log_dir_file *f);
/* Append to d->files, during log_dir_open. Errors: ERR_NOMEM. */
int log_dir_add(struct log_dir *d, const struct log_dir_file *f);

/* List the log of a backup directory, which may have none. The caller calls
 * log_dir_close, also after an error. Errors: those of file_list. */
int log_dir_open(struct log_dir *d, const char *backup, struct err_info *info);
void log_dir_close(struct log_dir *d);
bool log_dir_is_empty(const struct log_dir *d);
/* Return the index before the first entry. */
uint64_t log_dir_start(const struct log_dir *d);
/* Get how the paths of the marks at an index begin. Errors: those of file_path.
 */
int log_dir_mark_prefix(char out[FILE_PATH_MAX], const struct log_dir *d,
                        uint64_t index);
/* Get the end as in struct log_dir. Returns false if there is no log. */
bool log_dir_read_end(const char *backup, struct log_position *out);
/* Get the latest mark of END or END-* for this index. False: there is none. */
bool log_dir_end_at(const struct log_dir *d, uint64_t index,
                    struct log_position *out);
/* Open file i as log_reader_open does, and check that it holds the entries that
 * its name says. `path` receives the file's path, and must outlive the
 * reader. */
int log_dir_open_file(const struct log_dir *d, size_t i,
                      char path[FILE_PATH_MAX], struct log_reader *r,
                      struct err_info *info);
/* Read file i completely, to detect damage. Errors: those of log_dir_open_file
 * and log_reader_next. */
int log_dir_check_file(const struct log_dir *d, size_t i,
                       char path[FILE_PATH_MAX], struct err_info *info);
/* Return the index at which the last gap ends, or else the index before the
 * first entry. No entry is missing between it and d->end. */
uint64_t log_dir_last_gap(const struct log_dir *d);

/* ---- writing. Errors: those of file.h ---- */

/* Create the log folder and lock it. The caller closes *lock to unlock it, also
 * after an error. */
int log_dir_lock(const char *backup, struct file **lock, struct err_info *info);
/* Call log_writer_open for the next file. */
void log_dir_begin(const char *backup, const struct log_position *before,
                   struct log_writer *w);
/* Finish the file of log_dir_begin, and durably rename it into the folder for
 * the hour of now_ms. */
int log_dir_commit(const char *backup, struct log_writer *w,
                   const struct log_position *end, uint64_t now_ms,
                   struct err_info *info);
int log_dir_write_end(const char *backup, const struct log_position *end,
                      struct err_info *info);
/* Save the present end as END-<index>-<time>. */
int log_dir_keep_end(const char *backup, const struct log_position *end,
                     struct err_info *info);
/* Delete a file of log_dir_keep_end. After an error it stays, without harm. */
void log_dir_delete_end(const char *backup, const struct log_position *end);
/* Delete the log files that end at or before the index. The files are in one
 * folder for each hour, and the newest folder is kept whole. This is safe while
 * `backup --follow` writes. */
int log_dir_delete_through(const char *backup, uint64_t index,
                           struct err_info *info);

#endif
