/*
 * The only program in the image of a node's self-test, and its counterpart outside the container.
 *
 *   enxame-probe serve PORT TOKEN SECONDS            sends TOKEN to every client, and exits after SECONDS
 *   enxame-probe outside PORT TOKEN SECONDS          the same in a new network namespace; dies with its parent
 *   enxame-probe connect ADDRESS PORT TOKEN SECONDS  retries until the server there sends TOKEN
 *   enxame-probe resolve NAME SECONDS                retries until the DNS server of resolv.conf knows NAME
 *   enxame-probe user|signal|shared-memory SECONDS   does what the entry points of databases do when they start
 *   enxame-probe memory-limit MIB SECONDS            uses three times this limit, and expects to be killed
 */
#include <arpa/inet.h>
#include <arpa/nameser.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <netdb.h>
#include <resolv.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/shm.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

/* Exit codes; apps/agent/src/self-test/probe.ts has the same. */
enum outcome {
  PASSED = 0,
  BROKEN = 1,
  SILENT = 10,
  REJECTED = 11,
  UNREACHABLE = 12,
  WRONG_ANSWER = 13,
  NO_EFFECT = 14,
  /* A failed system call exits with this number plus its errno. */
  FIRST_ERRNO = 32,
};

enum { ERRNO_MAX = 95, OTHER_USER = 999, SHARED_BYTES = 1 << 20, MIB = 1 << 20 };

#define RETRY_PAUSE_US 200000

/* The exit code when time runs out. */
static volatile sig_atomic_t last_outcome = SILENT;

static void on_alarm(int signal_number) {
  (void)signal_number;
  _exit(last_outcome);
}

static int broken(const char *what) {
  perror(what);
  return BROKEN;
}

static int serve(const char *port, const char *token) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons((uint16_t)atoi(port))};
  int listener = socket(AF_INET, SOCK_STREAM, 0);
  if (listener < 0) return broken("socket");
  if (bind(listener, (struct sockaddr *)&address, sizeof address) < 0) return broken("bind");
  if (listen(listener, 16) < 0) return broken("listen");
  puts("listening");
  fflush(stdout);
  last_outcome = PASSED;
  for (;;) {
    int client = accept(listener, NULL, NULL);
    if (client < 0) continue;
    send(client, token, strlen(token), MSG_NOSIGNAL);
    close(client);
  }
}

static enum outcome outcome_of(int error) {
  if (error == ECONNREFUSED || error == ECONNRESET) return REJECTED;
  return error == EINPROGRESS || error == EAGAIN || error == ETIMEDOUT ? SILENT : UNREACHABLE;
}

static enum outcome fetch(int server, const char *host, const char *port, const char *token) {
  struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = htons((uint16_t)atoi(port))};
  struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_port = v4.sin_port};
  struct timeval patience = {.tv_sec = 4};
  setsockopt(server, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
  setsockopt(server, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
  int result;
  if (inet_pton(AF_INET, host, &v4.sin_addr) == 1) result = connect(server, (struct sockaddr *)&v4, sizeof v4);
  else if (inet_pton(AF_INET6, host, &v6.sin6_addr) == 1) result = connect(server, (struct sockaddr *)&v6, sizeof v6);
  else return UNREACHABLE;
  if (result < 0) return outcome_of(errno);
  char answer[128] = {0};
  if (recv(server, answer, sizeof answer - 1, MSG_WAITALL) < 0) return outcome_of(errno);
  return strcmp(answer, token) == 0 ? PASSED : WRONG_ANSWER;
}

static int connect_until_answered(const char *host, const char *port, const char *token) {
  for (;; usleep(RETRY_PAUSE_US)) {
    int server = socket(strchr(host, ':') ? AF_INET6 : AF_INET, SOCK_STREAM, 0);
    if (server < 0) return broken("socket");
    last_outcome = fetch(server, host, port, token);
    close(server);
    if (last_outcome == PASSED) return PASSED;
  }
}

static int resolve_until_answered(const char *name) {
  unsigned char answer[NS_PACKETSZ];
  for (;; usleep(RETRY_PAUSE_US)) {
    if (res_query(name, ns_c_in, ns_t_a, answer, sizeof answer) > 0) return PASSED;
    last_outcome = h_errno == TRY_AGAIN ? SILENT : WRONG_ANSWER;
  }
}

static int refused(void) {
  return errno <= ERRNO_MAX ? FIRST_ERRNO + errno : BROKEN;
}

/* Like gosu and su-exec: gives a file to another user, then becomes that user irreversibly. */
static int change_user(void) {
  gid_t group = OTHER_USER;
  int file = open("/data", O_CREAT | O_WRONLY, 0600);
  if (file < 0 || fchown(file, OTHER_USER, group) < 0) return refused();
  if (setgroups(1, &group) < 0 || setgid(group) < 0 || setuid(OTHER_USER) < 0) return refused();
  if (open("/data", O_WRONLY) < 0) return refused();
  return setuid(0) == 0 ? NO_EFFECT : PASSED;
}

static int signal_child(void) {
  pid_t child = fork();
  if (child < 0) return refused();
  if (child == 0)
    for (;;) pause();
  int status;
  if (kill(child, SIGTERM) < 0 || waitpid(child, &status, 0) < 0) return refused();
  return WIFSIGNALED(status) && WTERMSIG(status) == SIGTERM ? PASSED : NO_EFFECT;
}

/* PostgreSQL needs both kinds: a file in /dev/shm, and a System V segment. */
static int share_memory(void) {
  char path[] = "/dev/shm/enxame-probe-XXXXXX";
  int file = mkstemp(path);
  if (file < 0 || unlink(path) < 0) return refused();
  if ((errno = posix_fallocate(file, 0, SHARED_BYTES)) != 0) return refused();
  volatile char *mapped = mmap(NULL, SHARED_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (mapped == MAP_FAILED) return refused();
  int id = shmget(IPC_PRIVATE, SHARED_BYTES, 0600);
  if (id < 0) return refused();
  volatile char *segment = shmat(id, NULL, 0);
  if (shmctl(id, IPC_RMID, NULL) < 0 || segment == (void *)-1) return refused();
  pid_t child = fork();
  if (child == 0) {
    *mapped = *segment = 1;
    _exit(0);
  }
  if (child < 0 || waitpid(child, NULL, 0) < 0) return refused();
  return *mapped == 1 && *segment == 1 ? PASSED : NO_EFFECT;
}

static int exceed_memory_limit(long limit_mib) {
  for (long used = 0; used < 3 * limit_mib; used++) {
    char *block = mmap(NULL, MIB, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (block == MAP_FAILED) return refused();
    memset(block, 1, MIB);
  }
  /*
   * Not being killed is fine if memory use stayed low: without swap accounting, the kernel enforces the limit by
   * swapping.
   */
  struct rusage usage;
  if (getrusage(RUSAGE_SELF, &usage) < 0) return refused();
  return usage.ru_maxrss < 2 * limit_mib * 1024 ? PASSED : NO_EFFECT;
}

int main(int argc, char **argv) {
  if (argc >= 3) {
    /* SIGALRM needs a handler, because process 1 of a container ignores signals that have none. */
    signal(SIGALRM, on_alarm);
    alarm((unsigned)atoi(argv[argc - 1]));
  }
  if (argc == 5 && strcmp(argv[1], "serve") == 0) return serve(argv[2], argv[3]);
  if (argc == 5 && strcmp(argv[1], "outside") == 0) {
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) < 0) return broken("prctl");
    if (unshare(CLONE_NEWNET) < 0) return broken("unshare");
    return serve(argv[2], argv[3]);
  }
  if (argc == 6 && strcmp(argv[1], "connect") == 0) return connect_until_answered(argv[2], argv[3], argv[4]);
  if (argc == 4 && strcmp(argv[1], "resolve") == 0) return resolve_until_answered(argv[2]);
  if (argc == 3 && strcmp(argv[1], "user") == 0) return change_user();
  if (argc == 3 && strcmp(argv[1], "signal") == 0) return signal_child();
  if (argc == 3 && strcmp(argv[1], "shared-memory") == 0) return share_memory();
  if (argc == 4 && strcmp(argv[1], "memory-limit") == 0) return exceed_memory_limit(atol(argv[2]));
  fputs("usage: enxame-probe COMMAND ... SECONDS\n", stderr);
  return BROKEN;
}
