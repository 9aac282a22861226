// How a sealed backup begins, for the daemon that writes it and the command that makes sure of it.

/** As long as the first line of a plain one. */
export const SEALED_BACKUP = "tsswarm sealed\n";
