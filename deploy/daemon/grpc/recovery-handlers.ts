// Reads a backup repository with the operator's passphrase, on a node that need not be in a cluster.

import type { AgentComponents } from "../../../agent/index.ts";
import { errorText, invalid, isSwarmError } from "../../../proto/base/errors.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import { ListedBackup } from "../../../proto/gen/backup-control.ts";
import type { BackupRepository } from "../../../proto/gen/backup-specs.ts";
import type { LocalService, RepositoryRequest } from "../../../proto/gen/local.ts";
import type { BackupSource } from "../../../proto/model/image/backup.ts";
import { type Repositories, withPassphrase, wrongPassphrase } from "../../../proto/model/volume/repository.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import { paginate } from "../../../proto/rpc/pages.ts";

export function recoveryHandlers(
  repositories: Repositories,
  images: Pick<AgentComponents["images"], "restore">,
): Pick<Handlers<typeof LocalService>, "fetchClusterState" | "listRepository" | "loadBackupImages"> {
  return {
    async *listRepository(request, { signal }) {
      const repository = repositoryOf(request);
      const listing = await repositories.list(repository, undefined, signal).catch(wrongPassphrase(repository));
      const all = listing.backups.map(({ clusterId, createdAtMs, entries, id, node, sizeBytes, volume }) =>
        ListedBackup.create({ id, volume, node, clusterId, createdAtMs, sizeBytes, isEmpty: entries === 0 }),
      );
      const warnings = listing.isTruncated
        ? [asWarning("list-truncated", `only the newest ${all.length} backups are listed`)]
        : [];
      yield { backups: [], warnings, errors: [] };
      for (const backups of paginate(all, ListedBackup)) yield { backups, warnings: [], errors: [] };
    },
    async *fetchClusterState(request, { signal }) {
      const repository = repositoryOf(request);
      const { fetchClusterState } = await import("../../../manager/index.ts");
      const wanted = { repository, passphrase: request.passphrase, ref: request.backupRef };
      const state = await fetchClusterState(repositories, wanted, signal).catch(wrongPassphrase(repository));
      const { clusterId, createdAtMs, id } = state;
      yield { backup: ListedBackup.create({ id, clusterId, createdAtMs }), chunk: new Uint8Array() };
      for (const chunk of state.chunks) yield { backup: undefined, chunk };
    },
    async *loadBackupImages(request, { signal }) {
      const repository = repositoryOf(request);
      const { loadLastCopies, openBackupImages } = await import("../../../manager/index.ts");
      const open = (ref: string): Promise<BackupSource | undefined> =>
        openBackupImages(repositories, { repository, passphrase: request.passphrase, ref }, signal);
      const source = await open(request.backupRef).catch(wrongPassphrase(repository));
      if (source === undefined) return;
      await loadLastCopies({ images, open }, source.missingImages, signal);
      try {
        yield* images.restore(source, signal);
      } catch (error) {
        signal.throwIfAborted();
        if (!isSwarmError(error)) throw error;
        // The state is worth restoring even without them.
        yield { name: "the backup's images", error: errorText(error) };
      }
    },
  };
}

export function repositoryOf({ passphrase, repository }: RepositoryRequest): BackupRepository {
  if (repository === undefined || passphrase.trim() === "") throw invalid("specify a repository and its passphrase");
  return withPassphrase(repository, passphrase);
}
