// Points the backup's destination at the repository that the operator gave, which may be a copy or have new
// credentials.

import { isSwarmError, preconditionError } from "../../../../proto/base/errors.ts";
import type { BackupRepository } from "../../../../proto/gen/backup-specs.ts";
import type { NormalizedBackupDestination } from "../../../../proto/model/volume/objects.ts";
import type { Repositories } from "../../../../proto/model/volume/repository.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import type { StateRequest } from "../from-repository.ts";

export interface SourceDestination {
  readonly destination: NormalizedBackupDestination;
  readonly repository: BackupRepository;
  /** The repository lacks the nodes' key, so `repository` has the passphrase instead. */
  readonly needsKey: boolean;
}

/** Only reads. The nodes' key is random, so it identifies the repository wherever that is now. */
export async function sourceDestination(
  { repositories, view }: { readonly repositories: Pick<Repositories, "list">; readonly view: ReadTx },
  { passphrase, repository: given }: StateRequest,
  signal: AbortSignal,
): Promise<SourceDestination> {
  const candidates = view.backupDestinations.all().filter((each) => each.passphrase === passphrase);
  for (const destination of candidates) {
    const { damage, password, repositoryId, series } = destination.repository ?? given;
    const repository = { ...given, damage, password, repositoryId, series };
    try {
      await repositories.list(repository, "", signal);
      return { destination, repository, needsKey: false };
    } catch (error) {
      if (!isSwarmError(error) || error.details["repository"] !== "wrong password") throw error;
    }
  }
  const destination = candidates.find(({ repository }) => repository?.url === given.url) ?? candidates[0];
  if (destination === undefined)
    throw preconditionError('the backup has no destination with this passphrase: use "tsswarm system restore --from"');
  const repository = { ...given, repositoryId: "", series: destination.repository?.series ?? "" };
  return { destination, repository, needsKey: true };
}
