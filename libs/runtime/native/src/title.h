#ifndef ENXAME_TITLE_H
#define ENXAME_TITLE_H

/* Records where this process's command line is in memory. Call it once, at startup. */
void init_title(int argc, char **argv);
/* Sets the command line that ps shows to `name` and `detail`, truncated to the available space. */
void set_title(const char *name, const char *detail);

#endif
