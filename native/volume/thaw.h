/*
 * thaw MS [FILE TEXT]...: a watchdog for frozen cgroups. It prints a line once it no longer dies with its parent, and
 * then writes each TEXT to its FILE after MS milliseconds, and again when stdin closes. A byte on stdin dismisses it.
 */
#ifndef TSSWARM_THAW_H
#define TSSWARM_THAW_H

int thaw(char **args);

#endif
