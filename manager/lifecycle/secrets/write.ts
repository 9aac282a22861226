// Handlers that create, change and remove secrets and configs.

import type { RemoveResponse } from "../../../proto/gen/control.ts";
import type {
  CreateFileRequest,
  FileRequest,
  SetFileRequest,
  SetFileResponse,
  UpdateFileRequest,
} from "../../../proto/gen/files.ts";
import type { StoredFile } from "../../../proto/gen/objects.ts";
import { FileSpec } from "../../../proto/gen/specs.ts";
import { newId } from "../../../proto/model/ids.ts";
import { changedMeanwhile } from "../../../proto/model/secrets/files.ts";
import { secretVariables } from "../../../proto/model/secrets/variables.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { checkRenewal } from "../../mechanisms/routing/certificates/own.ts";
import { authorOf } from "../../mechanisms/calls/author.ts";
import { optionUsers } from "../../mechanisms/routing/files.ts";
import type { ServiceDeps } from "../services/services.ts";
import { fieldError } from "../../mechanisms/validation/fields.ts";
import { checkRestartKeepsCopies } from "../nodes/private-copies.ts";
import { checkVersion } from "../../mechanisms/calls/versions.ts";
import {
  addFile,
  addVersion,
  checkUnused,
  dropFile,
  findFile,
  hasSameContent,
} from "../../mechanisms/secret-store/stored.ts";
import { servicesReferencing, versionsIn } from "../../mechanisms/secret-store/usage.ts";
import { checkFileLabels, fileKindName, validateFile } from "../../mechanisms/validation/secrets.ts";
import { checkVariableContent } from "../../mechanisms/validation/secret-variables.ts";
import { type Operations, checkStart } from "../../operations/blockers.ts";
import { isMigrationRecord } from "../../../proto/model/migration-record.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { limitedUser } from "../../../proto/model/users/permissions.ts";
import { removerOf } from "../services/trash/copies.ts";
import { copyFile, trashStackOf } from "../services/trash/file.ts";
import { checkRoomForCopies } from "../services/trash/room.ts";

export async function createFile(
  { operations, random, store }: ServiceDeps & { readonly operations: Operations },
  { kind, spec = FileSpec.create(), data }: CreateFileRequest,
  context: CallContext,
): Promise<StoredFile> {
  const noun = fileKindName(kind);
  validateFile(noun, { spec, data });
  const id = newId(random);
  await store.update((tx) => {
    // A migration from Docker begins by storing its record.
    if (noun === "config" && isMigrationRecord(spec.labels)) checkStart(operations, tx, { kind: "migration" });
    checkRoomForCopies(tx, { stack: trashStackOf(noun, spec), user: limitedUser(context) });
    addFile(tx, noun, { id, spec, data });
  });
  return findFile(store.view(), noun, id);
}

/** Docker's update, which changes only labels. Throws OutOfSequence for a stale version. */
export async function updateFile(
  { store }: ServiceDeps,
  { kind, ref, version, spec = FileSpec.create(), data }: UpdateFileRequest,
): Promise<StoredFile> {
  const noun = fileKindName(kind);
  checkFileLabels(spec.labels);
  const id = await store.update((tx) => {
    const file = findFile(tx, noun, ref);
    const { name } = file.spec;
    if (spec.name !== name || (data.length > 0 && !hasSameContent(tx, file, { spec: file.spec, data })))
      throw fieldError("spec", `only updates to Labels are allowed; 'tsswarm ${noun} set ${name}' changes the content`);
    checkVersion({ found: file.meta.version, requested: version });
    tx[`${noun}s`].update({ ...file, spec: { ...file.spec, labels: spec.labels } });
    return file.id;
  });
  return findFile(store.view(), noun, id);
}

/**
 * Stores a new version with the list of services to update. They may not fit in one transaction, so the leader's pass
 * updates them, even after a change of leader. Unchanged content creates no version, but is still rolled out to
 * services that use an older one.
 */
export async function setFile(
  deps: ServiceDeps,
  { kind, ref, data, replaces }: SetFileRequest,
  context: CallContext,
): Promise<SetFileResponse> {
  const { leaderId, store } = deps;
  const noun = fileKindName(kind);
  const remover = removerOf(deps, context);
  const found = findFile(store.view(), noun, ref);
  validateFile(noun, { spec: found.spec, data });
  // A revision retains the version that its service uses, but nothing else would retain this one.
  const isLost = servicesReferencing(store.view(), found.id).length === 0;
  const isChanged = !hasSameContent(store.view(), found, { spec: found.spec, data });
  const trash =
    isLost && isChanged ? await copyFile(store, { ...remover, noun, file: found, isReplaced: true }) : undefined;
  const { id, ...outcome } = await store.update((tx) => {
    const before = findFile(tx, noun, ref);
    if (replaces !== undefined && replaces !== before.current) throw changedMeanwhile(noun, before.spec.name);
    const content = { id: before.id, spec: before.spec, data };
    validateFile(noun, content);
    const users = servicesReferencing(tx, before.id);
    for (const { spec } of users)
      for (const variable of secretVariables(spec.task.container))
        if (variable.id === before.id)
          checkVariableContent({ ...variable, service: spec.name }, { ...before.spec, data });
    const unchanged = hasSameContent(tx, before, content);
    // The earlier content goes to the trash once no revision has it.
    if (!unchanged && !isLost && noun === "secret" && remover.user !== undefined)
      checkRoomForCopies(tx, { ...remover, stack: before.spec.labels[STACK_LABEL] });
    if (!unchanged) trash?.(tx);
    const file = unchanged ? before : addVersion(tx, noun, content);
    const warnings = noun === "secret" && !unchanged ? checkRenewal(tx, file.spec.name, tx.atMs) : [];
    const serviceIds = users
      .filter(({ spec }) => versionsIn(spec.task, file.id).some((version) => version !== file.current))
      .map((service) => service.id);
    checkRestartKeepsCopies(tx, serviceIds);
    if (serviceIds.length > 0)
      tx[`${noun}s`].update({ ...file, toUpdate: serviceIds, author: authorOf(tx, context, leaderId) });
    const routedServiceIds = optionUsers(tx, { noun, name: file.spec.name }).map((service) => service.id);
    return { id: file.id, unchanged, serviceIds, routedServiceIds, warnings };
  });
  return { ...outcome, file: findFile(store.view(), noun, id) };
}

export async function removeFile(
  deps: ServiceDeps,
  { kind, ref }: FileRequest,
  context: CallContext,
): Promise<RemoveResponse> {
  const { store } = deps;
  const noun = fileKindName(kind);
  const file = findFile(store.view(), noun, ref);
  checkUnused(store.view(), noun, file);
  const trash = await copyFile(store, { ...removerOf(deps, context), noun, file });
  await store.update((tx) => {
    const current = findFile(tx, noun, file.id);
    trash(tx);
    dropFile(tx, noun, current);
  });
  return { id: file.id };
}
