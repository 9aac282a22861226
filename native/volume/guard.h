/* Freezes a volume's writers when their lease expires, whether or not the daemon runs. */
#ifndef TSSWARM_VOLUME_GUARD_H
#define TSSWARM_VOLUME_GUARD_H

/*
 * guard FREEZE: keeps the cgroup v2 file FREEZE at 0 until the deadline, and at 1 afterwards. The file "deadline" in the
 * current directory holds milliseconds of CLOCK_BOOTTIME and a newline. Anything else counts as expired. The guard also
 * freezes the cgroup when it exits, on a signal or because its directory was removed.
 */
int guard(const char *freeze_path);

#endif
