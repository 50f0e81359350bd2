#include "supervise.h"

#include <stdbool.h>
#include <sys/wait.h>
#include <unistd.h>

enum { EXIT_SIGNAL_BASE = 128 };

static void reap(pid_t program) {
  int status;
  for (pid_t pid = waitpid(-1, &status, WNOHANG); pid > 0; pid = waitpid(-1, &status, WNOHANG)) {
    if (pid != program) continue;
    _exit(WIFSIGNALED(status) ? EXIT_SIGNAL_BASE + WTERMSIG(status) : WEXITSTATUS(status));
  }
}

/*
 * Whether the signal came from the terminal. If so, it went to the whole foreground process group, and the program
 * already has it.
 */
static bool is_from_terminal(const siginfo_t *info) {
  return info->si_code == SI_KERNEL &&
         (info->si_signo == SIGINT || info->si_signo == SIGQUIT || info->si_signo == SIGTSTP);
}

void supervise_program(pid_t program, const sigset_t *blocked) {
  for (;;) {
    siginfo_t info;
    if (sigwaitinfo(blocked, &info) < 0) continue;
    if (info.si_signo == SIGCHLD) reap(program);
    else if (!is_from_terminal(&info)) kill(program, info.si_signo);
  }
}
