// Completes a service's secret and config references with ID, name, version, target, owner and mode. The version is
// part of the task spec, so changing it is an ordinary update and a rollback restores the previous one.

import type { FileReference } from "../../../proto/gen/specs.ts";
import {
  FILE_MODE,
  type FileKindName,
  fileReferences,
  targetPath,
  versionId,
} from "../../../proto/model/secrets/files.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { fieldError } from "../validation/fields.ts";
import { versionsIn } from "./usage.ts";
import { checkVariableContent } from "../validation/secret-variables.ts";

/**
 * A reference without a version keeps the one in `before`, or gets the current one. Throws InvalidArgument if the
 * secret, config or version does not exist, or does not fit its variable.
 */
export function withFileVersions(
  view: ReadTx,
  spec: NormalizedServiceSpec,
  before?: NormalizedServiceSpec,
): NormalizedServiceSpec {
  return mapReferences(spec, (requested, noun) => {
    const files = view[`${noun}s`];
    const path = `task.container.${noun}s`;
    const file = requested.id === "" ? files.byName(requested.name)[0] : files.get(requested.id);
    if (file === undefined) throw fieldError(path, `${noun} not found: ${requested.name}`);
    const {
      id,
      spec: { name },
    } = file;
    if (name.toLowerCase() !== requested.name.toLowerCase())
      throw fieldError(path, `${noun} not found: ${requested.name}; the ID ${id} belongs to ${name}`);
    const version = requested.version || (versionsIn(before?.task, id)[0] ?? file.current);
    const content = view.fileVersions.get(versionId({ id, version }));
    if (content === undefined)
      throw fieldError(path, `${noun} ${name} has no version ${version}; the current version is ${file.current}`);
    const { env, target, uid, gid, mode = FILE_MODE } = requested;
    if (env !== undefined) {
      checkVariableContent({ env, name, service: spec.name }, content);
      return { ...requested, id, name, version, target: targetPath(noun, requested) };
    }
    const completed = {
      ...requested,
      id,
      name,
      version,
      target: target || requested.name,
      uid: uid || "0",
      gid: gid || "0",
      mode,
    };
    return withEarlierAccess(completed, before?.task.container[`${noun}s`] ?? []);
  });
}

/**
 * Docker's API and pasted files send no `access`, so it is kept. So is its absence, because a service of 0.4.0 may
 * depend on a file that everyone can read. Changing the reference's owner, mode or target ends both. The secret's name
 * does not count, because rotations change it.
 */
function withEarlierAccess(reference: FileReference, before: readonly FileReference[]): FileReference {
  const keys = ["target", "uid", "gid", "mode"] as const;
  const earlier = before.find((each) => keys.every((key) => each[key] === reference[key]));
  if (earlier === undefined) return reference;
  return { ...reference, access: earlier.access && (reference.access ?? earlier.access) };
}

export function mapReferences(
  spec: NormalizedServiceSpec,
  change: (reference: FileReference, noun: FileKindName) => FileReference,
): NormalizedServiceSpec {
  const { container } = spec.task;
  if (fileReferences(container).length === 0) return spec;
  return withFiles(spec, {
    secrets: container.secrets.map((reference) => change(reference, "secret")),
    configs: container.configs.map((reference) => change(reference, "config")),
  });
}

function withFiles(
  spec: NormalizedServiceSpec,
  { secrets, configs }: Readonly<Record<`${FileKindName}s`, readonly FileReference[]>>,
): NormalizedServiceSpec {
  return { ...spec, task: { ...spec.task, container: { ...spec.task.container, secrets, configs } } };
}
