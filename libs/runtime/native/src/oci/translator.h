/* The translator: the TypeScript program that turns config.json into a plan. */
#ifndef ENXAME_OCI_TRANSLATOR_H
#define ENXAME_OCI_TRANSLATOR_H

#include "../wire.h"
#include "options.h"

/* Call this before become_sealed(), after which this program's path is no longer known. */
void find_translator(void);
/*
 * Runs the translator with a command, operands (NULL-terminated) and the options that only it reads. `bytes` receives
 * its output.
 */
int translate(const struct options *options, const char *command, char *const operands[], struct buffer *bytes,
              struct error *err);
/* Replaces this process by the translator. */
int become_translator(const char *command, char *const operands[], struct error *err);

#endif
