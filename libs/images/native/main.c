#define _GNU_SOURCE
#include "mirror.h"
#include "pack.h"
#include "source.h"
#include "transfer.h"
#include "view.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#ifdef __SANITIZE_ADDRESS__
/* The leak check needs /proc, which is unavailable after chroot. */
const char *__asan_default_options(void);
const char *__asan_default_options(void) {
  return "detect_leaks=0";
}
#endif

/* Prints a message with control characters replaced, because names from the archive could otherwise forge log lines. */
static void print_message(const char *format, va_list arguments, const char *reason) {
  char line[1024];
  vsnprintf(line, sizeof line, format, arguments);
  for (char *at = line; *at; at++)
    if ((unsigned char)*at < ' ' || *at == 0x7f) *at = '?';
  fprintf(stderr, "%s%s%s\n", line, reason ? ": " : "", reason ? reason : "");
}

void fail_archive(const char *format, ...) {
  va_list arguments;
  va_start(arguments, format);
  print_message(format, arguments, NULL);
  va_end(arguments);
  exit(exit_bad_archive);
}

void fail_system(const char *format, ...) {
  int error = errno;
  va_list arguments;
  va_start(arguments, format);
  print_message(format, arguments, strerror(error));
  va_end(arguments);
  exit(error == ENOSPC || error == EDQUOT ? exit_no_space : exit_system);
}

static int unpack_layer(const char *folder, const char *bytes_max) {
  static struct entry entry;
  long long entries = 0, bytes = 0;
  char digest[65];
  int64_t limit = parse_decimal(bytes_max, bytes_max + strlen(bytes_max), "the limit of bytes");
  tree_open(folder);
  input_open(limit);
  while (tar_next(&entry)) {
    if (++entries > entries_max) fail_archive("the layer has more than %d entries", entries_max);
    if (entry.type == '0') bytes += entry.size;
    tree_write(&entry);
  }
  input_finish(digest);
  tree_finish();
  printf("%lld %lld %s\n", entries, bytes, digest);
  return 0;
}

bool is_volume;

static int unpack_volume(const char *folder, const char *bytes_max) {
  static struct entry entry;
  bool has_root = false;
  char digest[65];
  int64_t limit = parse_decimal(bytes_max, bytes_max + strlen(bytes_max), "the limit of bytes");
  long long entries = 0;
  is_volume = true;
  tree_open(folder);
  input_open(limit);
  while (tar_next(&entry)) {
    if (++entries > entries_max) fail_archive("the archive has more than %d entries", entries_max);
    if (entry.type == '3' || entry.type == '4')
      fail_archive("\"%s\" is a device, which cannot be imported", entry.name);
    has_root |= !*entry.name;
    tree_write(&entry);
  }
  if (!entries) fail_archive("the archive is empty");
  input_finish(digest);
  tree_finish();
  if (has_root) puts("root");
  return 0;
}

/* Flushes the directory's whole file system to disk. */
static int sync_folder(const char *path) {
  int folder = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (folder < 0 || syncfs(folder) < 0) fail_system("cannot write \"%s\" to the disk", path);
  close(folder);
  return 0;
}

int main(int argc, char **argv) {
  /* Exit when the agent dies: nobody would read the result, and the next agent cleans up. */
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
  umask(0);
  bool growing = argc == 4 && strcmp(argv[1], "growing") == 0;
  bool follows = argc >= 6 && argc % 2 == 0 && strcmp(argv[1], "follow") == 0;
  /*
   * Closes descriptors inherited from the agent's parent. Keeps descriptor 3 for `growing`, which reads its archive
   * there, and for `follow`, which writes its answers there.
   */
  syscall(SYS_close_range, growing || follows ? 4 : 3, ~0U, 0);
  if (argc == 4 && strcmp(argv[1], "layer") == 0) return unpack_layer(argv[2], argv[3]);
  if (argc == 4 && strcmp(argv[1], "volume") == 0) return unpack_volume(argv[2], argv[3]);
  if (argc == 3 && strcmp(argv[1], "send") == 0) return transfer_send(argv[2]);
  if (argc == 3 && strcmp(argv[1], "receive") == 0) return transfer_receive(argv[2]);
  if (argc == 3 && strcmp(argv[1], "describe") == 0) return transfer_describe(argv[2]);
  if (argc == 3 && strcmp(argv[1], "apply") == 0) return transfer_apply(argv[2]);
  if (argc == 3 && strcmp(argv[1], "outline") == 0) return transfer_outline(argv[2]);
  if (argc == 3 && strcmp(argv[1], "unlock") == 0) return transfer_unlock(argv[2]);
  if (follows) return transfer_follow(argc - 2, argv + 2);
  if (growing) {
    source_grows();
    return unpack_layer(argv[2], argv[3]);
  }
  if (argc == 3 && strcmp(argv[1], "sync") == 0) return sync_folder(argv[2]);
  if (argc == 3 && strcmp(argv[1], "remove") == 0) return remove_folder(argv[2]);
  if (argc >= 3 && strcmp(argv[1], "pack") == 0) return pack_layer(argv[2], argv + 3, argc - 3);
  int paths = 2;
  while (paths < argc && strcmp(argv[paths], "--") != 0) paths++;
  if (paths < argc) all_exclusions = (struct exclusions){argv + paths + 1, argc - paths - 1};
  if (paths >= 6 && paths % 2 == 0 && strcmp(argv[1], "mirror") == 0) return mirror_trees(paths - 2, argv + 2);
  if (paths == 3 && strcmp(argv[1], "measure") == 0) return measure_tree(argv[2]);
  if (paths >= 8 && paths % 2 == 0 && strcmp(argv[1], "view") == 0) return view_trees(paths - 2, argv + 2);
  if (argc == 3 && strcmp(argv[1], "unmount") == 0) return unmount_view(argv[2]);
  if (argc == 2 && strcmp(argv[1], "clock") == 0) return report_clock();
  if (paths > 2 && paths + 2 == argc && strcmp(argv[1], "tree") == 0)
    return pack_tree(argv + 2, paths - 2, argv[paths + 1]);
  if (paths > 2 && paths + 1 < argc && strcmp(argv[1], "lookup") == 0)
    return lookup_paths(argv + 2, paths - 2, argv + paths + 1, argc - paths - 1);
  fprintf(stderr,
          "usage: enxame-unpack remove|sync FOLDER\n       enxame-unpack pack FOLDER [PLACE...]\n       enxame-unpack "
          "layer|growing|volume FOLDER BYTES\n       enxame-unpack tree|lookup LAYER... -- PATH...\n"
          "       enxame-unpack mirror RESERVE SCRATCH SOURCE COPY...\n"
          "       enxame-unpack view RESERVE BUDGET SINCE SCRATCH SOURCE VIEW...\n"
          "       enxame-unpack follow RESERVE SCRATCH NAME DIRECTORY...\n"
          "       enxame-unpack measure|send|receive|describe|apply|outline|unlock|unmount FOLDER\n"
          "       enxame-unpack clock\n");
  return exit_usage;
}
