/* Device access control for cgroup v2: a BPF program that the TypeScript side has compiled. */
#ifndef ENXAME_DEVICE_PROGRAM_H
#define ENXAME_DEVICE_PROGRAM_H

#include "plan.h"

/*
 * Loads the program and attaches it to the cgroup, whose directory must exist. The program lives as long as the cgroup.
 */
int attach_device_program(const struct operation *operation, struct error *err);

#endif
