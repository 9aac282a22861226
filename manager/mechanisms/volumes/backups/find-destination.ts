// Finds the backup destination that a request names, and opens its repository.

import { invalid, notFound, preconditionError } from "../../../../proto/base/errors.ts";
import type { BackupRepository } from "../../../../proto/gen/backup-specs.ts";
import type { NormalizedBackupDestination } from "../../../../proto/model/volume/objects.ts";
import type { Repositories } from "../../../../proto/model/volume/repository.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { noDestinationText, whyLocked } from "./jobs.ts";

const NAME_SHOWN_MAX = 80;

/** The named destination, or all of them for an empty name. Throws NotFound instead of returning none. */
export function findDestinations(view: ReadTx, name: string): readonly NormalizedBackupDestination[] {
  const found = name === "" ? view.backupDestinations.all() : view.backupDestinations.byName(name);
  if (found.length > 0) return found.toSorted((a, b) => a.name.localeCompare(b.name));
  throw notFound(
    name === ""
      ? 'the cluster has no backup destination: an admin can add one with "tsswarm volume destination add"'
      : noDestinationText(name.slice(0, NAME_SHOWN_MAX)),
  );
}

/** An empty name means the only destination. */
export function findDestination(
  view: ReadTx,
  name: string,
  flag: "--from" | "--to" = "--to",
): NormalizedBackupDestination {
  const found = findDestinations(view, name);
  const [only] = found;
  if (only !== undefined && found.length === 1) return only;
  const names = found.map((destination) => destination.name).join(", ");
  throw invalid(`the cluster has several backup destinations: choose one of ${names} with ${flag}`);
}

/** Throws FailedPrecondition if the destination lacks its secrets. */
export function repositoryOf(destination: NormalizedBackupDestination): BackupRepository {
  const locked = whyLocked(destination);
  if (locked === undefined && destination.repository !== undefined) return destination.repository;
  throw preconditionError(locked ?? "");
}

export function repositoriesOf({ repositories }: { readonly repositories?: Repositories | undefined }): Repositories {
  if (repositories !== undefined) return repositories;
  throw preconditionError("this manager cannot use backup destinations");
}
