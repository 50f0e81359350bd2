/* Protects a program that enters containers. Called first. */
#ifndef ENXAME_SEALED_H
#define ENXAME_SEALED_H

#include "error.h"

/*
 * A process that enters a container exposes its executable there as /proc/self/exe, and the container must not be able
 * to overwrite that file on the node (CVE-2019-5736). So this program re-executes itself from a sealed copy in memory.
 */
int become_sealed(char **argv, struct error *err);
/*
 * Makes sure that descriptors 0 to 2 are open. Otherwise a later pipe could get such a number and be mistaken for
 * stdio.
 */
int fill_stdio(void);

#endif
