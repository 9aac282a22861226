// Steps that write secrets and configs. Until a step runs, its content is staged as a version under the step's ID,
// which keeps it out of responses and backups like any other content.

import { defined } from "../../../proto/base/assert.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import { FileVersion } from "../../../proto/gen/objects.ts";
import { type FileKindName, versionId } from "../../../proto/model/secrets/files.ts";
import { type NormalizedFileVersion, normalizeFileVersion } from "../../../proto/model/objects.ts";
import { Action, type NormalizedStep, StepKind } from "../../../proto/model/service/stack.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";
import {
  addFile,
  addVersion,
  findFile,
  hasSameContent,
  revertToVersion,
} from "../../mechanisms/secret-store/stored.ts";
import type { Writer } from "./write-service.ts";
import { removedStack } from "../services/trash/contents.ts";

export function stepFileKind({ kind }: Pick<NormalizedStep, "kind">): FileKindName {
  return kind === StepKind.SECRET ? "secret" : "config";
}

export function stagedContent({ id }: NormalizedStep, data: Uint8Array): NormalizedFileVersion {
  return normalizeFileVersion(FileVersion.create({ id: versionId({ id, version: 1 }), fileId: id, number: 1, data }));
}

/** Returns the fields to record in the step. */
export function writeFile({ deployment, tx, newId }: Writer, step: NormalizedStep): Partial<NormalizedStep> {
  const noun = stepFileKind(step);
  const [staged] = tx.fileVersions.byFile(step.id);
  if (staged === undefined || staged.data.length === 0)
    throw preconditionError("its content was not in the backup: deploy again");
  tx.fileVersions.remove(staged.id);
  const content = { spec: defined(step.file, "the spec of a step's file"), data: staged.data };
  const [removed] = removedStack(tx, deployment)?.[`${noun}s`].byName(step.name) ?? [];
  if (step.action === Action.CREATE) return { objectId: addFile(tx, noun, { id: newId(), ...content }, removed).id };
  const before = findFile(tx, noun, step.objectId);
  if (hasSameContent(tx, before, content)) tx[`${noun}s`].update({ ...before, spec: content.spec });
  else addVersion(tx, noun, { id: before.id, ...content });
  return { versionBefore: before.current, labelsBefore: before.spec.labels };
}

export function undoFile(tx: WriteTx, step: NormalizedStep): void {
  const noun = stepFileKind(step);
  const file = revertToVersion(tx, noun, { id: step.objectId, version: step.versionBefore });
  tx[`${noun}s`].update({ ...file, spec: { ...file.spec, labels: step.labelsBefore } });
}
