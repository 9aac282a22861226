// The passphrase of a test's state backups.

import { writeFileSync } from "node:fs";

/** Writes it to the lab's scratch directory, and returns the flag for `system backup` and `system restore`. */
export function passphraseFlag({ scratch }: { readonly scratch: string }): string {
  const path = `${scratch}/backup-passphrase`;
  writeFileSync(path, "open sesame");
  return `--passphrase-file=${path}`;
}
