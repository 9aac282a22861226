/* Brings up the loopback interface of a new network namespace. */
#ifndef TSSWARM_NETWORK_H
#define TSSWARM_NETWORK_H

#include "../common/error.h"

int network_loopback_up(struct error *err);

#endif
