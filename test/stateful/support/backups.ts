// Backs the database up to a directory, and reads the backups with plain restic.

import assert from "node:assert/strict";
import { mkdir, rename, rm, writeFile } from "node:fs/promises";
import { runProgram } from "../../cluster/support/program.ts";
import type { TakeCopy } from "./copies.ts";
import { type DatabaseLab, VOLUME } from "./database-lab.ts";

export async function backups(database: DatabaseLab): Promise<TakeCopy> {
  const { machines } = database;
  const [repository, passphrase] = [database.path("repository"), database.path("passphrase")];
  await mkdir(repository);
  await writeFile(passphrase, "a passphrase for the tests");
  await machines.run(["volume", "destination", "add", "disk", repository, "--passphrase-file", passphrase]);
  return async () => {
    await machines.run(["volume", "backup", VOLUME]);
    return async (dir) => {
      const restic = ["restic", "--no-cache", "--repo", repository, "--password-file", passphrase];
      const { code, stderr } = await runProgram([...restic, "restore", "latest", "--target", `${dir}.restic`]);
      assert.equal(code, 0, stderr);
      await rename(`${dir}.restic/volume`, dir);
      await rm(`${dir}.restic`, { recursive: true });
    };
  };
}
