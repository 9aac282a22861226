/* Creates pseudo-terminals from the container's own devpts. */
#ifndef TSSWARM_TERMINAL_H
#define TSSWARM_TERMINAL_H

#include "../common/error.h"

/* Opens a master and slave from /dev/pts in `root`, which is an O_PATH descriptor or -1 for the current root. */
int terminal_open(int root, int *master, int *slave, struct error *err);
/* Makes `slave` the controlling terminal and standard input, output and error of a new session. */
int terminal_take(int slave, struct error *err);
void terminal_resize(int master, unsigned short rows, unsigned short columns);

#endif
