/* `concordctl doctor`: checks whether a running cluster is ready for
 * production. It only reads. Each problem is a finding, and so is a check that
 * cannot be made. */
#ifndef CLI_CLUSTER_DOCTOR_H
#define CLI_CLUSTER_DOCTOR_H

#include "cli/verb/verb.h"

/* Print the findings. Returns an exit code, which is OK only without any. */
int verb_doctor(const struct invocation *in);

#endif
