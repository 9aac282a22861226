// Creates, versions and removes secrets and configs in a transaction, without touching services. One content can fill
// most of a transaction, so callers that write several must check `tx.fits` first.

import { SwarmError, exhausted, invalid, preconditionError } from "../../../proto/base/errors.ts";
import { plural } from "../../../proto/base/text.ts";
import { FileVersion, StoredFile } from "../../../proto/gen/objects.ts";
import { type FileKindName, versionId } from "../../../proto/model/secrets/files.ts";
import {
  type NormalizedFile,
  type NormalizedFileVersion,
  normalizeFile,
  normalizeFileVersion,
} from "../../../proto/model/objects.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { resolve } from "../calls/resolve.ts";
import { checkOptionFile } from "../routing/files.ts";
import { usersOf } from "./usage.ts";
import type { FileContent } from "../validation/secrets.ts";

/** Limit for all versions together, because every manager holds them in memory and in each snapshot. */
const TOTAL_MIB_MAX = 256;

export function findFile(view: ReadTx, noun: FileKindName, ref: string): NormalizedFile {
  const files = view[`${noun}s`];
  return resolve(ref, { noun, byId: (id) => files.get(id), byName: files.byName, all: () => files.all() });
}

export function currentVersion(view: ReadTx, { id, current }: NormalizedFile): NormalizedFileVersion | undefined {
  return view.fileVersions.get(versionId({ id, version: current }));
}

/** Whether tasks would get the same content as from the current version. Labels are ignored. */
export function hasSameContent(view: ReadTx, file: NormalizedFile, { spec, data }: FileContent): boolean {
  const version = currentVersion(view, file);
  return version?.templateDriver === spec.templateDriver && Buffer.compare(version.data, data) === 0;
}

/** Creates it at version 1, unless it continues the numbers of a removed one. Throws AlreadyExists. */
export function addFile(
  tx: WriteTx,
  noun: FileKindName,
  { id, ...content }: FileContent & { readonly id: string },
  { current, newest }: Pick<StoredFile, "current" | "newest"> = { current: 1, newest: 1 },
): NormalizedFile {
  const { spec } = content;
  if (tx[`${noun}s`].byName(spec.name).length > 0)
    throw new SwarmError("AlreadyExists", `${noun} ${spec.name} already exists`);
  const file = normalizeFile(StoredFile.create({ id, spec, current, newest }));
  tx[`${noun}s`].create(file);
  writeCurrent(tx, file, content.data);
  return file;
}

/** Stores the content as the new current version and replaces the spec. Services keep the version they have. */
export function addVersion(
  tx: WriteTx,
  noun: FileKindName,
  { id, spec, data }: FileContent & { readonly id: string },
): NormalizedFile {
  const before = findFile(tx, noun, id);
  const file = { ...before, spec, current: before.newest + 1, newest: before.newest + 1, toUpdate: [] };
  tx[`${noun}s`].update(file);
  writeCurrent(tx, file, data);
  checkOptionFile(tx, { noun, name: spec.name });
  return file;
}

/** Makes a retained version current again. Throws FailedPrecondition if it was pruned. */
export function revertToVersion(
  tx: WriteTx,
  noun: FileKindName,
  wanted: { readonly id: string; readonly version: number },
): NormalizedFile {
  const before = findFile(tx, noun, wanted.id);
  const version = tx.fileVersions.get(versionId(wanted));
  if (version === undefined)
    throw preconditionError(`${noun} ${before.spec.name} no longer has version ${wanted.version}`);
  const spec = { ...before.spec, templateDriver: version.templateDriver };
  const file = { ...before, spec, current: version.number, toUpdate: [] };
  tx[`${noun}s`].update(file);
  return file;
}

/** The leader's pass removes its versions later. Throws InvalidArgument while it is in use, as Docker does. */
export function dropFile(tx: WriteTx, noun: FileKindName, file: NormalizedFile): void {
  checkUnused(tx, noun, file);
  tx[`${noun}s`].remove(file.id);
}

export function checkUnused(view: ReadTx, noun: FileKindName, { id, spec }: NormalizedFile): void {
  const users = usersOf(view, id);
  if (users.length > 0)
    throw invalid(
      `${noun} '${spec.name}' is in use by the following ${plural(users.length, "service")}: ${users.join(", ")}`,
    );
}

function writeCurrent(tx: WriteTx, { id: fileId, current, spec }: NormalizedFile, data: Uint8Array): void {
  const total = tx.fileVersions.all().reduce((sum, version) => sum + version.data.length, data.length);
  if (total > TOTAL_MIB_MAX * 1_048_576)
    throw exhausted(
      `the cluster stores at most ${TOTAL_MIB_MAX} MiB of secrets and configs: remove some to make room for ${spec.name}`,
    );
  const id = versionId({ id: fileId, version: current });
  const { templateDriver } = spec;
  tx.fileVersions.create(
    normalizeFileVersion(FileVersion.create({ id, fileId, number: current, data, templateDriver })),
  );
}
