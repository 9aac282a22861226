// Checks a destination, repairs its index so that the next backup stores lost data again, and records the damage.

import { SwarmError, errorText } from "../../../../proto/base/errors.ts";
import { RepositoryDamage } from "../../../../proto/gen/backup-specs.ts";
import type { DataShare } from "../../../../proto/model/volume/repository.ts";
import { repositoryOf } from "../../../mechanisms/volumes/backups/find-destination.ts";
import { correctLastBackups } from "./last-backups.ts";
import { outcomeOf } from "./outcome.ts";
import { type Housekeeping, changeDestination, destinationOf, exclusively, inTurn, whyRead } from "./turns.ts";

/** Returns the damage, if any. A check that cannot finish is recorded too, and throws. */
export async function checkRepository(work: Housekeeping, readPercent: number): Promise<RepositoryDamage | undefined> {
  const { clock, signal } = work;
  const { checkRound = 0 } = destinationOf(work);
  const parts = Math.floor(100 / readPercent);
  const share = readPercent === 0 ? undefined : { parts, part: 1 + (checkRound % parts) };
  const result = await outcomeOf(examine(work, share), signal);
  if (result instanceof SwarmError) {
    await changeDestination(work, { checkedAtMs: clock.now(), checkError: errorText(result) });
    throw result;
  }
  const checkError = result?.isPartial === true ? "it did not find every affected backup" : undefined;
  const round = share === undefined ? {} : { checkRound: checkRound + 1 };
  await changeDestination(work, { checkedAtMs: clock.now(), checkError, ...round });
  return result;
}

async function examine(work: Housekeeping, share: DataShare | undefined): Promise<RepositoryDamage | undefined> {
  const { repositories } = work;
  // A repair deletes no data and backups depend on it, so it does not wait for a restored state to be applied.
  const repair = (): Promise<void> => exclusively(work, (...step) => repositories.repairIndex(...step), whyRead);
  const find = (data?: DataShare): Promise<RepositoryDamage | undefined> =>
    inTurn(work, async (repository, signal) => {
      const damage = await repositories.findDamage(repository, data, signal);
      await record(work, damage);
      await correctLastBackups(work);
      return damage;
    });
  if (!(await inTurn(work, (...step) => repositories.isIndexSound(...step)))) {
    const { damage = RepositoryDamage.create() } = repositoryOf(destinationOf(work));
    await record(work, { ...damage, summary: "data is missing", isPartial: true });
    await repair();
    return find(share);
  }
  if ((await find(share)) === undefined) return undefined;
  // The data may exist outside the index, because an index file was lost or a lost file was put back.
  await repair();
  return find();
}

async function record(work: Housekeeping, damage: RepositoryDamage | undefined): Promise<void> {
  await work.store.update((tx) => {
    const destination = destinationOf(work, tx);
    tx.backupDestinations.update({ ...destination, repository: { ...repositoryOf(destination), damage } });
  });
}
