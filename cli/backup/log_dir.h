/* The folder log/ of a backup directory, which `backup --follow` writes:
 *
 *   LOCK                          excludes a second writer
 *   <hour>/<first>-<last>.lz4     entries (log_file.h); never changed
 *   END                           a file without entries: how far the log goes
 *   END-<index>                   the last END before a gap
 *   incoming.tmp                  the file that is being written
 *
 * END is replaced after the files that it covers are durable. A reader can
 * therefore tell from END whether a copy of the backup lacks its last files.
 * END also records the time of the last round, even if that round stored no
 * entry. Readers need no lock. */
#ifndef CLI_BACKUP_LOG_DIR_H
#define CLI_BACKUP_LOG_DIR_H

#include "cli/backup/log_file.h"

enum { LOG_DIR_HOUR_SIZE = sizeof "2026-12-26T12" };

struct log_dir_file {
    uint64_t first, last;
    char hour[LOG_DIR_HOUR_SIZE];
};

struct log_dir {
    char path[FILE_PATH_MAX];
    /* Sorted by first index; their ranges may overlap. */
    struct log_dir_file *files;
    size_t n_files, capacity;
    /* The last position that the stored log reaches; index 0: none. */
    struct log_mark end;
    /* The error from reading END; code 0 if END is valid or there is no log. */
    struct err_info end_damage;
};

/* List the log of a backup directory, which may have none. The caller calls
 * log_dir_close, also after an error. Errors: those of file_list. */
int log_dir_open(struct log_dir *d, const char *backup, struct err_info *info);
void log_dir_close(struct log_dir *d);
bool log_dir_is_empty(const struct log_dir *d);
/* Read only END. Errors: those of log_reader_open. */
int log_dir_read_end(const char *backup, struct log_mark *out,
                     struct err_info *info);
/* Read the mark that END or END-<index> records for this index. Returns false
 * if the log neither ends there nor has a gap after it. */
bool log_dir_end_at(const struct log_dir *d, uint64_t index,
                    struct log_mark *out);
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
void log_dir_begin(const char *backup, const struct log_mark *before,
                   struct log_writer *w);
/* Finish the file of log_dir_begin, and durably rename it into the folder for
 * the hour of now_ms. */
int log_dir_commit(const char *backup, struct log_writer *w,
                   const struct log_mark *end, uint64_t now_ms,
                   struct err_info *info);
int log_dir_write_end(const char *backup, const struct log_mark *end,
                      struct err_info *info);
/* Save the present end as END-<index>. Call it before END moves past a gap. */
int log_dir_keep_end(const char *backup, const struct log_mark *end,
                     struct err_info *info);
/* Delete the log files that end at or before the index. The files are in one
 * folder for each hour, and the newest folder is kept whole. This is safe while
 * `backup --follow` writes. */
int log_dir_delete_through(const char *backup, uint64_t index,
                           struct err_info *info);

#endif
