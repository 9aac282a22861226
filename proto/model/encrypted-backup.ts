// The header of an encrypted backup, which the daemon writes and the CLI verifies.

/** Has the same length as the first line of an unencrypted backup. */
export const ENCRYPTED_BACKUP_HEADER = "tsswarm sealed\n";
