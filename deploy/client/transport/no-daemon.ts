// The advice for a local daemon that does not respond. The client package has no daemon, and replaces this file.

export const NO_DAEMON_ADVICE = "Is the tsswarm daemon (tsswarmd) running?";
