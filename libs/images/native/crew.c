#define _GNU_SOURCE
#include "mirror.h"

#include <sched.h>

static atomic_int idle_cores;

void crew_init(void) {
  cpu_set_t cores;
  int count = sched_getaffinity(0, sizeof cores, &cores) == 0 ? CPU_COUNT(&cores) : crew_threads_max;
  idle_cores = (count < crew_threads_max ? count : crew_threads_max) - 1;
}

static void *help(void *argument) {
  struct crew *crew = argument;
  crew->work(crew->job);
  idle_cores++;
  return NULL;
}

void crew_grow(struct crew *crew) {
  if (idle_cores <= 0 || !pthread_equal(crew->owner, pthread_self()) || crew->helper_count == crew_threads_max) return;
  if (idle_cores-- > 0 && pthread_create(&crew->helpers[crew->helper_count], NULL, help, crew) == 0)
    crew->helper_count++;
  else idle_cores++;
}

void crew_run(struct crew *crew, void (*work)(void *job), void *job) {
  *crew = (struct crew){.work = work, .job = job, .owner = pthread_self()};
  work(job);
  if (crew->helper_count == 0) return;
  /* Count this thread's core as idle while it waits, so that a helper with a large file or directory can use it. */
  idle_cores++;
  for (int index = 0; index < crew->helper_count; index++) pthread_join(crew->helpers[index], NULL);
  idle_cores--;
}
