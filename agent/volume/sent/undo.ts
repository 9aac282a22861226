// Undoes a failed deploy's change to a directory's volume. Call it under the volume's lock.
// Invariant: it touches only what the change did, and outside a replaced path nothing that a service has written since.

import { type SwarmError, preconditionError } from "../../../proto/base/errors.ts";
import type { FilesChange } from "../../../proto/gen/specs.ts";
import { CHANGE_LABEL, DIRECTORY_LABEL, MIXED_CONTENT, changedAtOf } from "../../../proto/model/volume/directory.ts";
import { innermost } from "../../../proto/model/volume/file-list.ts";
import { availableSteps, printNames } from "./change.ts";
import { type Directory, commitChange, discardLastChange, lastChange, recover } from "./journal.ts";
import { sentFiles } from "./lists.ts";
import { isCovered, planChange } from "./plan.ts";

/** Afterwards the volume ignores the change, also if it never got it. Throws FailedPrecondition if edits have to stay. */
export async function undoChange(directory: Directory, { atMs }: FilesChange, signal: AbortSignal): Promise<void> {
  const { catalog, data, name } = directory;
  await recover(directory);
  const volume = catalog.find(name);
  const { record } = volume;
  if (changedAtOf(record) < atMs)
    await catalog.save({ ...record, labels: { ...record.labels, [CHANGE_LABEL]: String(atMs + 1) } });
  if (changedAtOf(record) !== atMs) return;
  const stays = (why: string): SwarmError =>
    preconditionError(
      `volume ${name} keeps the edits of ${record.labels[DIRECTORY_LABEL] ?? ""}, because ${why}: run "tsswarm up" with the files that you want`,
    );
  const [last, before] = [await lastChange(directory), await sentFiles(volume)];
  if (last === undefined || before === undefined) throw stays("this copy never had the earlier files");
  const after = new Map(last.files);
  const source = { files: last.saved, replaced: last.replaced };
  const zones = new Map(last.replaced);
  const isReplaced = (each: string): boolean => innermost(each, zones) === true;
  const applied = new Map(last.steps.map((step) => [step.name, step]));
  const wasChanged = (each: string): boolean => applied.has(each) || isCovered(each, applied);
  const plan = await planChange({ data, before, after }, source, signal);
  // The files may be one database, so if one cannot return to its earlier version, none does.
  const conflicts = plan.conflicts.filter((each) => wasChanged(each) && after.has(each));
  const isUndone = (each: string): boolean => conflicts.length === 0 || isReplaced(each);
  const planned = plan.steps.filter((step) => isReplaced(step.name) || (wasChanged(step.name) && isUndone(step.name)));
  const files = new Map([
    ...before.entries().filter(([each]) => each === "/" || !isUndone(each)),
    ...after.entries().filter(([each]) => isUndone(each)),
  ]);
  const journal = {
    ...last,
    atMs: atMs + 1,
    files: [...before],
    isUndo: true,
    steps: await availableSteps(planned, source),
  };
  const content = conflicts.length === 0 ? last.content : MIXED_CONTENT;
  const list = last.wasUnlisted === true && conflicts.length === 0 ? undefined : files;
  await commitChange(directory, { journal, source: last.saved, links: true, content, files: list }, signal);
  await discardLastChange(directory);
  if (conflicts.length > 0) throw stays(`the new tasks have written to ${printNames(conflicts)}`);
}
