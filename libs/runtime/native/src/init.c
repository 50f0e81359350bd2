#include "init.h"

#include "app_armor.h"
#include "identity.h"
#include "kernel.h"
#include "supervise.h"
#include "title.h"

#include <errno.h>
#include <sys/prctl.h>

__attribute__((noreturn)) static void supervise(const struct plan *plan, int procfs, pid_t program,
                                                const sigset_t *all) {
  struct error ignored;
  /* Appear as docker-init in process lists, although the container has no such file. */
  set_title("docker-init", "--");
  /*
   * Close the channel and stdio. Otherwise their readers would see no EOF when the program closes its own copies. The
   * descriptor that changes the AppArmor profile stays open until the end.
   */
  int profile = open_own_profile(plan, procfs);
  if (profile > 0) sys_close_range(0, (unsigned)profile - 1, 0);
  sys_close_range((unsigned)profile + 1, ~0U, 0);
  if (become_user(plan, &ignored) < 0 || prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0) < 0 ||
      drop_last_rights(plan, &ignored) < 0 || confine_self(plan, profile) < 0) {
    _exit(EXIT_BEFORE_EXEC);
  }
  close(profile);
  supervise_program(program, all);
}

int become_init(const struct plan *plan, int procfs, struct error *err) {
  sigset_t all, before;
  sigfillset(&all);
  sigprocmask(SIG_BLOCK, &all, &before);
  pid_t program = fork();
  if (program < 0) return fail(err, errno, "fork the program");
  if (program > 0) supervise(plan, procfs, program, &all);
  sigprocmask(SIG_SETMASK, &before, NULL);
  return 0;
}
