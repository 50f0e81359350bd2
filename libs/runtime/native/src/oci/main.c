/*
 * enxame-runtime runs Enxame's containers behind the command line of runc and crun, for programs that drive OCI
 * runtimes. A TypeScript program translates config.json into a plan when one is needed. Everything else is done here,
 * without Node.js.
 */
#include "../kernel.h"
#include "../sealed.h"
#include "commands.h"
#include "problem.h"
#include "record.h"
#include "translator.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

static const struct command {
  const char *name;
  int (*run)(struct options *options, struct error *err);
  /* True if the command enters a container. It then runs from a sealed copy of this program (see sealed.h). */
  bool enters;
} commands[] = {
    {"create", create_command, true}, {"run", run_command, true},        {"exec", exec_command, true},
    {"start", start_command, false},  {"kill", kill_command, false},     {"delete", delete_command, false},
    {"state", state_command, false},  {"list", list_command, false},     {"ps", ps_command, false},
    {"pause", pause_command, false},  {"resume", resume_command, false},
};

static const char *const translator_commands[] = {"spec", "features"};
/* Commands of the translator whose first operand is a container. */
static const char *const container_commands[] = {"update", "events"};

static bool is_one_of(const char *name, const char *const *names, size_t count) {
  for (size_t i = 0; i < count; i++) {
    if (!strcmp(names[i], name)) return true;
  }
  return false;
}

/*
 * Passes the whole command line on, because only the translator knows which word of `update --memory 1 ID` is the
 * container.
 */
static int hand_on(const struct options *options, bool for_container, struct error *err) {
  char *line[1028] = {0};
  int count = 0;
  char program[PATH_MAX] = "";
  /* Pass this program's path, so that the translator can call it to get the container's state. */
  if (for_container && readlink("/proc/self/exe", program, sizeof program - 1) < 0)
    return fail(err, errno, "find this program");
  if (for_container) line[count++] = program;
  if (for_container) line[count++] = (char *)(uintptr_t)options->root;
  if (options->operand_count > 1024) return fail(err, 0, "%s: too many arguments", options->command);
  for (int i = 1; i < options->operand_count; i++) line[count++] = options->operands[i];
  return become_translator(options->command, line, err);
}

static int run(struct options *options, char **argv, struct error *err) {
  for (size_t i = 0; i < sizeof commands / sizeof *commands; i++) {
    if (strcmp(commands[i].name, options->command)) continue;
    if (commands[i].enters && become_sealed(argv, err) < 0) return -1;
    return parse_command(options, err) < 0 ? -1 : commands[i].run(options, err);
  }
  if (is_one_of(options->command, translator_commands, sizeof translator_commands / sizeof *translator_commands)) {
    return hand_on(options, false, err);
  }
  if (is_one_of(options->command, container_commands, sizeof container_commands / sizeof *container_commands)) {
    return hand_on(options, true, err);
  }
  return fail(err, 0, "unknown command \"%s\"", options->command);
}

int main(int argc, char **argv) {
  struct error error = {0};
  static struct options options;
  signal(SIGPIPE, SIG_IGN);
  if (fill_stdio() < 0) return 1;
  find_translator();
  int result = parse_globals(&options, argc, argv, &error);
  if (result == 1) return 0;
  if (result == 0) result = run(&options, argv, &error);
  if (result >= 0) return result;
  log_problem(&options, "error", &error);
  bool never_ran =
      !strcmp(options.command ? options.command : "", "run") || !strcmp(options.command ? options.command : "", "exec");
  return never_ran && (error.exit_code == EXIT_NOT_FOUND || error.exit_code == EXIT_CANNOT_RUN) ? error.exit_code : 1;
}
