#define _GNU_SOURCE
#include "mirror.h"

#include <errno.h>
#include <stdio.h>
#include <sys/timerfd.h>
#include <unistd.h>

int64_t clock_ns(clockid_t clock) {
  struct timespec now;
  clock_gettime(clock, &now);
  return now.tv_sec * 1000000000LL + now.tv_nsec;
}

int64_t ctime_ns(const struct stat *status) {
  return status->st_ctim.tv_sec * 1000000000LL + status->st_ctim.tv_nsec;
}

int watch_clock(void) {
  int timer = timerfd_create(CLOCK_REALTIME, TFD_NONBLOCK);
  struct itimerspec never = {.it_value.tv_sec = INT64_MAX};
  if (timer < 0 || timerfd_settime(timer, TFD_TIMER_ABSTIME | TFD_TIMER_CANCEL_ON_SET, &never, NULL) < 0)
    fail_system("cannot watch the clock");
  return timer;
}

bool was_clock_set(int watch) {
  uint64_t ticks;
  return read(watch, &ticks, sizeof ticks) < 0 && errno == ECANCELED;
}

int report_clock(void) {
  int watch = watch_clock();
  for (long long count = 0; getchar() != EOF; fflush(stdout)) printf("%lld\n", count += was_clock_set(watch));
  return 0;
}
