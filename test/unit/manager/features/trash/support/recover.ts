// Gets back what a command has removed, as a user would, and compares it with what it was. Whatever has taken its name
// is removed first, which the ledger records in turn.

import assert from "node:assert/strict";
import { unlessCode } from "../../../../../../proto/base/errors.ts";
import { RestoreVolumeRequest } from "../../../../../../proto/gen/backup-control.ts";
import type { TrashRow } from "../../../../../../proto/gen/trash-control.ts";
import { isVolumeItem } from "../../../../../../manager/mechanisms/trash/items.ts";
import { isBackupsItem } from "../../../../../../manager/mechanisms/trash/backups.ts";
import type { Calls } from "./calls.ts";
import { type Datum, type Ledger, type Loss, includes } from "./ledger.ts";

export async function recover(
  calls: Calls,
  ledger: Ledger,
  loss: Loss,
  where: "elsewhere" | "in place",
): Promise<void> {
  const row = (await calls.trashRows()).find((each) => holds(calls, each, loss));
  assert.ok(row, `the trash lacks ${JSON.stringify(loss)}`);
  const track = (run: () => Promise<unknown>): Promise<unknown> => ledger.track("trash restore", run);
  const expect = async (datum: Datum): Promise<void> =>
    assert.ok(includes(await ledger.existing(), datum), `the restore does not bring back ${JSON.stringify(loss)}`);
  const inspect = async (value: string | undefined, restore: (target: string) => Promise<void>): Promise<void> => {
    const name = `${calls.stack}_${calls.unique}`;
    await restore(name);
    if (value !== undefined) await expect({ ...loss, kind: "volume", name, value });
    await calls.removeVolume(name);
  };
  if (loss.kind === "volume" && where === "elsewhere") {
    await inspect(loss.value, (target) => calls.restoreTrash({ target, ref: row.id }));
    ledger.release((each) => includes([loss], each));
    return;
  }
  if (row.kind === "stack") await recoverStack(calls, ledger, row, loss);
  else {
    if (loss.kind === "secret") await track(() => calls.removeSecret(loss.name).catch(unlessCode("NotFound")));
    const restore = (): Promise<void> =>
      calls.restoreTrash({ ref: row.id, ...(loss.kind === "volume" && { overwrite: true, stop: true }) });
    await track(loss.kind === "variable" ? () => orElse(restore, () => clearVariables(calls, ledger)) : restore);
  }
  await expect(loss);
  if (loss.kind !== "backup") return;
  await inspect(calls.cluster.backupContents.get(loss.value), (target) => {
    const request = RestoreVolumeRequest.create({ target, volume: loss.name, backupRef: loss.value });
    return calls.restored(calls.cluster.api.restoreVolume(request, calls.as).then(({ restore }) => [restore]));
  });
}

/** The volumes that were removed with the stack must return with it. */
async function recoverStack(calls: Calls, ledger: Ledger, { id }: TrashRow, loss: Loss): Promise<void> {
  const together = ledger.losses.filter(({ fromMs, kind }) => fromMs === loss.fromMs && kind !== "backup");
  const track = (run: () => Promise<unknown>): Promise<unknown> => ledger.track("trash restore", run);
  const restore = (): Promise<unknown> =>
    track(async () => {
      const [stack, options] = await calls.export({ trashItemId: id });
      await calls.restoreTrash({ ref: id, beginsStack: true });
      await calls.deploy(stack, options);
    });
  if (calls.services.length > 0) await track(() => calls.removeStack());
  await orElse(restore, async () => {
    await clearVariables(calls, ledger);
    for (const name of calls.volumes) await track(() => calls.removeVolume(name));
    await track(() => calls.removeSecret(`${calls.stack}_key`).catch(unlessCode("NotFound")));
  });
  const existing = await ledger.existing();
  assert.deepEqual(
    together.filter((each) => !includes(existing, each)),
    [],
  );
}

function clearVariables(calls: Calls, ledger: Ledger): Promise<void> {
  return ledger.track("env unset", () =>
    calls.changeVariables((values) => Object.keys(values).map((key) => Reflect.deleteProperty(values, key))),
  );
}

/** A restore never overwrites what has taken its name. */
async function orElse(restore: () => Promise<unknown>, freeNames: () => Promise<void>): Promise<void> {
  const isRestored = await restore().then(() => true, unlessCode("AlreadyExists"));
  if (isRestored === true) return;
  await freeNames();
  await restore();
}

/** Users would try the rows of a name one by one. */
function holds({ cluster }: Calls, row: TrashRow, loss: Loss): boolean {
  const items = row.itemIds.flatMap((id) => cluster.view.trashItems.get(id) ?? []);
  if (loss.kind === "backup")
    return items.filter(isBackupsItem).some(({ content }) => content.value.ids.includes(loss.value));
  if (loss.kind === "volume")
    return items.filter(isVolumeItem).some(({ content: { value }, name }) => {
      return name === loss.name && cluster.past(value.nodeId).trash.get(value.entryId)?.copy.content === loss.value;
    });
  const kinds = [loss.kind === "variable" ? "variables" : loss.kind, "stack"];
  return kinds.includes(row.kind) && loss.fromMs <= row.removedAtMs && row.removedAtMs <= loss.toMs;
}
