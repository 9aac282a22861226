// Applies a deploy's edits to a directory's volume. Call it under the volume's lock.
// Invariant: what a service has written is displaced only inside a path that `up --replace` named.

import { join } from "node:path";
import { type SwarmError, preconditionError } from "../../../proto/base/errors.ts";
import { shortList } from "../../../proto/base/text.ts";
import type { FilesChange } from "../../../proto/gen/specs.ts";
import { FILES_ENTRY } from "../../../proto/model/image/project-files.ts";
import { MIXED_CONTENT, SEED_LABEL } from "../../../proto/model/volume/directory.ts";
import type { FileList } from "../../../proto/model/volume/file-list.ts";
import type { SeedList } from "../../../proto/rpc/sent-files.ts";
import type { Step } from "../merge.ts";
import type { VolumeSeed } from "../request.ts";
import { type Directory, commitChange } from "./journal.ts";
import { listOfSeed, sentFiles } from "./lists.ts";
import { type Source, planChange } from "./plan.ts";
import { noteRefusal } from "./refusal.ts";
import { restoredFiles } from "./restore.ts";
import { atName, statAt } from "./tree.ts";

const FILES_SHOWN_MAX = 3;

interface Sent {
  readonly change: FilesChange;
  readonly seed: VolumeSeed;
  /** The name of a running container that no deploy stops. */
  readonly blocker: string | undefined;
}

/** The leader has stopped the tasks that see the change. Throws FailedPrecondition, and changes nothing, on a conflict. */
export async function applyChange(directory: Directory, sent: Sent, signal: AbortSignal): Promise<void> {
  const { catalog, data, name } = directory;
  const { blocker, change, seed } = sent;
  const volume = catalog.find(name);
  const fail = (why: string): SwarmError =>
    preconditionError(`volume ${name} cannot get the edits of ${seed.files?.path ?? ""}: ${why}`);
  const [layer] = seed.layers ?? [];
  if (layer === undefined || (await statAt(Buffer.from(join(layer, FILES_ENTRY))))?.isDirectory() !== true)
    throw fail('its project files are missing: run "tsswarm up" again');
  if (blocker !== undefined) throw fail(`${blocker} uses it: try again when that has ended`);
  const known = await sentFiles(volume);
  const { restoresExcept: except } = change;
  const restored = except && known && (await restoredFiles({ before: known, except, layer }, signal));
  if (restored !== undefined && restored.missing.length > 0)
    throw fail(`the earlier version of ${printNames(restored.missing)} is not stored: run "tsswarm up"`);
  const list: SeedList =
    restored === undefined
      ? await listOfSeed(layer, signal)
      : { files: [...restored.after], isPartial: true, replaced: [] };
  const { compared = [], files, isPartial, replaced } = list;
  const after = new Map(files);
  const content = volume.record.labels[SEED_LABEL] ?? "";
  // Its node may have been down during the comparison. Without a list, it would keep the files that the user deleted.
  const wasCompared = except === undefined && ["", seed.files?.content, ...compared].includes(content);
  if (known === undefined && !wasCompared) {
    await noteRefusal(volume, change.atMs);
    throw fail('its node has no record of what was sent: run "tsswarm up" again');
  }
  const before = known ?? onlyRoot(after);
  const source = { files: join(layer, FILES_ENTRY), replaced };
  const plan = await planChange({ data, before, after }, source, signal);
  if (plan.conflicts.length > 0)
    throw fail(`a service has changed ${printNames(plan.conflicts)} too: run "tsswarm up" to choose a side`);
  const steps = await availableSteps(plan.steps, source);
  if (isPartial && steps.length < plan.steps.length) throw fail('it has missed earlier ones: run "tsswarm up" again');
  const journal = { atMs: change.atMs, steps, replaced, content, files: [...before], wasUnlisted: known === undefined };
  const next = restored?.isMixed === true ? MIXED_CONTENT : (seed.files?.content ?? "");
  const outcome = { source: source.files, links: false, content: next, files: after };
  await commitChange(directory, { ...outcome, journal }, signal);
}

/** With this list, a change adds the files that the volume lacks, and any that differs is a conflict. */
export function onlyRoot(files: FileList): FileList {
  return new Map(files.entries().filter(([name]) => name === "/"));
}

/** A list also has the files that a checkout lacks, which then stay as they are. */
export async function availableSteps(steps: readonly Step[], { files: root }: Source): Promise<readonly Step[]> {
  const available: Step[] = [];
  for (const step of steps)
    if (step.kind !== "replace" || (await atName({ root, name: step.name }, statAt)) !== undefined)
      available.push(step);
  return available;
}

export function printNames(names: readonly string[]): string {
  return shortList(
    names.map((name) => Buffer.from(name.slice(1), "latin1").toString()),
    FILES_SHOWN_MAX,
  );
}
