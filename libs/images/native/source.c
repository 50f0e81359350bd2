#include "source.h"

#include "unpack.h"

#include <errno.h>
#include <unistd.h>

enum {
  /* The descriptor on which the caller passes the growing file. */
  growing_fileno = 3,
  /* The last byte on stdin, which signals that the file is complete. */
  all_is_there = '.',
};

static int archive = STDIN_FILENO;
static bool growing;

void source_grows(void) {
  archive = growing_fileno;
  growing = true;
}

/*
 * Waits for a notification that the file has grown. Notifications are only consumed after the file has been read to its
 * end.
 */
static void await_word(void) {
  char words[4096];
  ssize_t got = read(STDIN_FILENO, words, sizeof words);
  if (got < 0 && errno == EINTR) return;
  if (got < 0) fail_system("cannot follow the download of the archive");
  if (got == 0) fail_archive("the download was incomplete");
  if (words[got - 1] == all_is_there) growing = false;
}

size_t source_read(void *to, size_t room) {
  for (;;) {
    /* Check before reading, so that data appended in between is read in the next iteration. */
    bool whole = !growing;
    ssize_t got = read(archive, to, room);
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) fail_system("cannot read the archive");
    if (got > 0 || whole) return (size_t)got;
    await_word();
  }
}
