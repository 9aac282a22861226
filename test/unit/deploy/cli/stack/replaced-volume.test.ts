// An update of one service cannot ask, so it does not end the backups of a stack's data by replacing the volume.

import assert from "node:assert/strict";
import { test } from "node:test";
import { BackupDestination } from "../../../../../proto/gen/backups.ts";
import { withMeta } from "../../../../../proto/model/service/stack.ts";
import { type CommandOutcome, runCommand } from "../../../../support/cli/run-command.ts";
import { BoundProject } from "./support/bound-project.ts";

test("service update may add or remove a mount, but not replace a volume that has backups", async (t) => {
  const project = new BoundProject(t, {});
  const { client: control, fake } = project.cluster;
  fake.commit((tx) => tx.backupDestinations.create(withMeta(BackupDestination.create({ id: "d1", name: "offsite" }))));
  const backup = "{x-tsswarm: {backup: {destination: offsite, schedule: '0 3 * * *'}}}";
  project.edit({ db: ["db:/db", "tmp:/tmp"] }, `volumes: {db: ${backup}, tmp: {}}`);
  await project.up();
  const update = (flags: string): Promise<CommandOutcome> =>
    runCommand(`service update -d ${flags} shop_db`.split(" "), { control });
  const { code, err } = await update("--mount-add src=shop_new,dst=/db");
  assert.match(err, /shop_new takes the place of volume shop_db, without its backups: .*"tsswarm stack deploy"/);
  assert.deepEqual([code, project.mounts("db")], [1, ["shop_db:/db", "shop_tmp:/tmp"]]);
  for (const flags of ["--mount-add src=other,dst=/tmp", "--mount-add src=more,dst=/more", "--mount-rm /db"])
    assert.partialDeepStrictEqual(await update(flags), { code: 0 });
});
