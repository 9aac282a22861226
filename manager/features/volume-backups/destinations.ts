// Adds, changes, lists and removes backup destinations. A repository is opened before its settings are stored.

import { SwarmError, errorText, exhausted, isSwarmError, preconditionError } from "../../../proto/base/errors.ts";
import { shortList } from "../../../proto/base/text.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import {
  type BackupDestinationRequest,
  type BackupDestinationResponse,
  type ListBackupDestinationsResponse,
  ListedBackupDestination,
} from "../../../proto/gen/backup-control.ts";
import { BackupRepository, type SshKeys } from "../../../proto/gen/backup-specs.ts";
import { BackupDestination } from "../../../proto/gen/backups.ts";
import { newId } from "../../../proto/model/ids.ts";
import { withMeta } from "../../../proto/model/service/stack.ts";
import { backupSubject } from "../../../proto/model/volume/backup-health.ts";
import { backupSchedulesOf } from "../../../proto/model/volume/backup-schedule.ts";
import { checkErrorOf } from "../../../proto/model/volume/damage.ts";
import type { NormalizedBackupDestination } from "../../../proto/model/volume/objects.ts";
import { isSftp } from "../../../proto/model/volume/sftp.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { paginate } from "../../../proto/rpc/pages.ts";
import { checkNoRehearsal } from "../../../proto/model/recovery.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { whyLocked } from "../../mechanisms/volumes/backups/jobs.ts";
import { isRestoringVolume } from "../../mechanisms/volumes/backups/restores.ts";
import { isRunning } from "../../mechanisms/volumes/backups/runs.ts";
import { redactFor } from "../../mechanisms/calls/redact.ts";
import { checkDestination, checkDestinationName } from "../../mechanisms/validation/backups.ts";
import { findDestination, repositoriesOf, repositoryOf } from "../../mechanisms/volumes/backups/find-destination.ts";
import type { BackupDeps } from "./types.ts";

const DESTINATIONS_MAX = 16;
const NAMES_MAX = 5;

export async function addDestination(
  deps: BackupDeps,
  request: BackupDestinationRequest,
  context: CallContext,
): Promise<BackupDestinationResponse> {
  const { name, passphrase } = request;
  const requested = withRequested(BackupRepository.create(), request);
  checkDestination({ name, passphrase, repository: requested });
  const checkNew = (view: ReadTx): void => {
    if (view.backupDestinations.byName(name).length > 0)
      throw new SwarmError("AlreadyExists", `backup destination ${name} already exists`);
    if (view.backupDestinations.count() >= DESTINATIONS_MAX)
      throw exhausted(`the cluster already has ${DESTINATIONS_MAX} backup destinations`);
    checkUnshared(view, { name, repository: requested });
  };
  // Fail before a repository is created.
  checkNoRehearsal(deps.store.view());
  checkNew(deps.store.view());
  const repository = await repositoriesOf(deps).connect(requested, passphrase, context.signal);
  const destination = withMeta({
    ...BackupDestination.create({ id: newId(deps.random), name, passphrase }),
    repository,
  });
  await deps.store.update((tx) => {
    checkNew(tx);
    tx.backupDestinations.create(destination);
  });
  return responseOf(deps.store.view(), destination, context);
}

export async function updateDestination(
  deps: BackupDeps,
  request: BackupDestinationRequest,
  context: CallContext,
): Promise<BackupDestinationResponse> {
  checkDestinationName(request.name);
  const before = findDestination(deps.store.view(), request.name);
  const { id, name } = before;
  const passphrase = request.passphrase === "" ? before.passphrase : request.passphrase;
  const requested = withRequested(before.repository ?? BackupRepository.create(), request);
  checkDestination({ name, passphrase, repository: requested });
  const repository = await repositoriesOf(deps).connect(requested, passphrase, context.signal);
  const destination = await deps.store.update((tx) => {
    const current = findDestination(tx, name);
    if (current.id !== id) throw preconditionError(`destination ${name} was replaced: try again`);
    checkUnshared(tx, { name, repository });
    const next = { ...current, passphrase, repository: { ...repository, damage: current.repository?.damage } };
    tx.backupDestinations.update(next);
    return next;
  });
  return responseOf(deps.store.view(), destination, context);
}

export function* listDestinations(view: ReadTx, context: CallContext): Generator<ListBackupDestinationsResponse> {
  const scheduled = view.backupStates.all().filter(({ dueAtMs }) => dueAtMs !== 0);
  const all = view.backupDestinations
    .all()
    .toSorted((a, b) => a.name.localeCompare(b.name))
    .map((destination) => ({
      destination: redactFor(context, "backupDestination", destination),
      error: whyLocked(destination) ?? checkErrorOf(destination),
      scheduled: scheduled.filter(({ destinationId }) => destinationId === destination.id).length,
    }));
  for (const destinations of paginate(all, ListedBackupDestination)) yield { destinations };
}

/** The backups stay in the repository, and the passphrase still opens it. */
export async function removeDestination(
  deps: BackupDeps,
  name: string,
  context: CallContext,
): Promise<BackupDestinationResponse> {
  checkDestinationName(name);
  const removed = await deps.store.update((tx) => {
    const destination = findDestination(tx, name);
    checkUnused(tx, destination);
    tx.backupDestinations.remove(destination.id);
    return destination;
  });
  const destination = redactFor(context, "backupDestination", removed);
  try {
    await repositoriesOf(deps).removeKey(repositoryOf(removed), removed.passphrase, context.signal);
    return { destination, warnings: [] };
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    const why = whyLocked(removed) === undefined ? errorText(error) : "the cluster does not have its secrets";
    return {
      destination,
      warnings: [
        asWarning("repository-key-stays", `the nodes' key stays in the repository (see "restic key list"): ${why}`),
      ],
    };
  }
}

/** Stored settings are kept only if they apply to the kind of location. */
function withRequested(stored: BackupRepository, request: BackupDestinationRequest): BackupRepository {
  const requested = request.repository ?? BackupRepository.create();
  const url = requested.url || stored.url;
  const keys = ["accessKeyId", "secretAccessKey", "region", "caPem"] as const;
  const replaced = keys.filter((key) => requested[key] !== "" || !url.startsWith("s3:"));
  const sshKey = (key: keyof SshKeys): string => requested.ssh?.[key] || (stored.ssh?.[key] ?? "");
  const ssh = isSftp({ url }) ? { privateKey: sshKey("privateKey"), hostKey: sshKey("hostKey") } : requested.ssh;
  return { ...stored, url, ssh, ...Object.fromEntries(replaced.map((key) => [key, requested[key]])) };
}

function checkUnshared(view: ReadTx, { name, repository }: Pick<BackupDestination, "name" | "repository">): void {
  const other = view.backupDestinations
    .all()
    .find((each) => each.name !== name && each.repository?.url === repository?.url);
  if (other !== undefined)
    throw new SwarmError("AlreadyExists", `backup destination ${other.name} already uses this location`);
}

function checkUnused(view: ReadTx, { id, name, schedules }: NormalizedBackupDestination): void {
  const inUse = (why: string): SwarmError => preconditionError(`backup destination ${name} is in use: ${why}`);
  const services = view.services
    .all()
    .filter(({ pendingDelete, spec }) => !pendingDelete && backupSchedulesOf(spec).some((s) => s.destination === name))
    .map(({ spec }) => spec.name);
  if (services.length > 0)
    throw inUse(`remove the schedules of ${shortList(services.sort(), NAMES_MAX)} from the stack file and deploy it`);
  if (schedules.length > 0) {
    const subjects = shortList(schedules.map(backupSubject), NAMES_MAX);
    throw inUse(`remove the schedules of ${subjects} with "tsswarm volume backup --schedule none"`);
  }
  const backup = view.backupStates.all().find((state) => state.destinationId === id && isRunning(state));
  if (backup !== undefined) throw inUse(`wait for the backup of ${backupSubject(backup)}`);
  for (const { running, schedule, volume } of view.restoreTests.all().filter((each) => each.destinationName === name)) {
    if (running !== undefined) throw inUse(`wait for the test of volume ${volume}`);
    if (schedule !== undefined)
      throw inUse(`run "tsswarm volume restore ${volume} --from ${name} --test --schedule none"`);
  }
  const restore = view.volumeRestores.all().find((each) => each.destinationName === name && isRestoringVolume(each));
  if (restore !== undefined) throw inUse(`wait for the restore of volume ${restore.volume}`);
}

function responseOf(
  view: ReadTx,
  destination: NormalizedBackupDestination,
  context: CallContext,
): BackupDestinationResponse {
  const url = destination.repository?.url ?? "";
  const warnings = [
    ...(url.startsWith("s3:http://")
      ? [
          asWarning(
            "destination-plain-http",
            "the endpoint uses plain HTTP: the backups are encrypted, but anyone on the path can tamper with requests",
          ),
        ]
      : []),
    ...(url.startsWith("/") && view.nodes.count() > 1
      ? [
          asWarning(
            "destination-directory",
            `every manager, and every node that backs up or restores a volume, must mount the same storage at ${url}`,
          ),
        ]
      : []),
  ];
  return { destination: redactFor(context, "backupDestination", destination), warnings };
}
