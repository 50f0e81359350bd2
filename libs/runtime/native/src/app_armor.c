#include "app_armor.h"

#include "cleanup.h"
#include "kernel.h"

#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

enum { COMMAND_BYTES = 600 };

/* Sends an AppArmor command, which the kernel accepts only in a single write. */
static bool command(int fd, const char *verb, const char *profile) {
  char text[COMMAND_BYTES];
  int length = snprintf(text, sizeof text, "%s %s", verb, profile);
  if (length >= (int)sizeof text) {
    errno = ENAMETOOLONG;
    return false;
  }
  return write(fd, text, (size_t)length) == length;
}

int confine_program(const struct plan *plan, int procfs, struct error *err) {
  const struct operation *profile = find_operation(plan, OP_APP_ARMOR);
  if (!profile) return 0;
  autoclose int fd = openat(procfs, "self/attr/apparmor/exec", O_WRONLY | O_CLOEXEC);
  if (fd >= 0 && command(fd, "exec", profile->path.path)) return 0;
  return fail(err, errno, "apply AppArmor profile %s", profile->path.path);
}

int open_own_profile(const struct plan *plan, int procfs) {
  if (!find_operation(plan, OP_APP_ARMOR)) return -1;
  return openat(procfs, "self/attr/apparmor/current", O_WRONLY | O_CLOEXEC);
}

int confine_self(const struct plan *plan, int own_profile) {
  const struct operation *profile = find_operation(plan, OP_APP_ARMOR);
  return !profile || command(own_profile, "changeprofile", profile->path.path) ? 0 : -1;
}
