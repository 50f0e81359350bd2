/*
 * enxame-launcher --freeze MILLISECONDS FREEZE_WORD THAW_WORD FROZEN_LINE [CONTROL_FILE STATE_FILE]...
 *
 * Freezes cgroups, prints `frozen` once the kernel has confirmed all of them, and thaws them when stdin ends or the
 * time is up. The thaw therefore happens even if the agent dies or hangs. Exits 0, after printing the length of the
 * pause in microseconds, only if stdin ended in time, and 3 if the time ran out.
 */
#ifndef ENXAME_FREEZE_H
#define ENXAME_FREEZE_H

int freeze_cgroups(int argc, char **argv);

#endif
