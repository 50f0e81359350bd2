/* Pseudo terminals from a container's own devpts, always by descriptor. */
#ifndef ENXAME_TERMINAL_H
#define ENXAME_TERMINAL_H

#include "error.h"

#include <stdint.h>

/* Returns an O_PATH descriptor of dev/pts below `root`, or -1 if that is not a devpts. */
int find_devpts(int root);
/* Opens both ends of a terminal. `devpts` comes from find_devpts. */
int make_terminal(int devpts, int64_t rows, int64_t columns, int *master, int *slave, struct error *err);
int resize_terminal(int master, int64_t rows, int64_t columns);

#endif
