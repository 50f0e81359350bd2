#ifndef ENXAME_LAUNCHER_H
#define ENXAME_LAUNCHER_H

#include "error.h"

/* Serves requests until it is told to exit. Agents identify this program's version by `build`. */
int run_launcher(const char *socket_path, const char *build, struct error *err);

#endif
