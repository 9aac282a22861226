// Decides what a change of the project does to a directory's volume: a merge, except where files are replaced.

import { posix } from "node:path";
import {
  type Access,
  DIRECTORY,
  type FileList,
  innermost,
  isSameAccess,
  isSameEntry,
  selfAndParents,
} from "../../../proto/model/volume/file-list.ts";
import type { SeedList } from "../../../proto/rpc/sent-files.ts";
import { type MergePlan, type Step, type VolumeReader, planMerge } from "../merge.ts";
import { accessOf, atName, eachChild, entryAt, statAt, walk } from "./tree.ts";
import { isShallow } from "./steps.ts";

export interface Change {
  /** The volume's data. */
  readonly data: string;
  readonly before: FileList;
  readonly after: FileList;
}

export interface Source extends Pick<SeedList, "replaced"> {
  /** A directory that has the files of `after`. */
  readonly files: string;
}

/** Reads only the files that differ between the two lists. */
export function planEdits({ after, before, data: root }: Change, signal: AbortSignal): Promise<MergePlan> {
  const reader: VolumeReader = {
    entryAt: (name) => atName({ root, name }, (path) => entryAt(path, signal)),
    async namesBelow(name) {
      const names: string[] = [];
      await atName({ root, name }, (dir) => walk(dir, (_path, below) => Promise.resolve(void names.push(below)), name));
      return names;
    },
  };
  return planMerge({ after, before, reader }, signal);
}

/** No step is inside another that removes or replaces a tree. */
export async function planChange(change: Change, source: Source, signal: AbortSignal): Promise<MergePlan> {
  const zones = new Map(source.replaced);
  const merged = (files: FileList): FileList =>
    new Map(files.entries().filter(([name]) => innermost(name, zones) !== true));
  // The merge cannot see a bind inside a replaced one without the directories above it.
  const above = [...zones].flatMap(([name, isReplaced]) => (isReplaced ? [] : [...selfAndParents(name)].slice(1)));
  const shared = above.flatMap((name) => {
    const entry = innermost(name, zones) === true ? change.after.get(name) : undefined;
    return entry === undefined ? [] : [[name, entry] as const];
  });
  const lists = {
    before: new Map([...merged(change.before), ...shared]),
    after: new Map([...merged(change.after), ...shared]),
  };
  const plan = await planEdits({ ...change, ...lists }, signal);
  const steps = new Map(plan.steps.map((step) => [step.name, step]));
  for (const [name, next] of lists.after) {
    const old = lists.before.get(name);
    if (old === undefined || old.content[0] !== next.content[0] || isSameEntry(old, next)) continue;
    const own = await atName({ root: change.data, name }, statAt);
    if (own === undefined || own.isDirectory() !== (next.content === DIRECTORY)) continue;
    const access = mergedAccess({ old, next, own });
    if (old.content !== next.content && steps.has(name)) steps.set(name, { kind: "replace", name, access });
    else if (!isSameAccess(old, next)) steps.set(name, { kind: "set access", name, access });
  }
  const opened = new Set(["/", ...[...zones.keys()].flatMap((name) => [...selfAndParents(name)].slice(1))]);
  const roots = { own: change.data, source: source.files };
  for (const [name, isReplaced] of zones)
    for (const step of isReplaced ? await replacing(name, { ...roots, opened, zones }) : []) steps.set(step.name, step);
  const sorted = [...steps.keys()].sort().flatMap((name) => steps.get(name) ?? []);
  return { conflicts: plan.conflicts, steps: sorted.filter((step) => !isCovered(step.name, steps)) };
}

/** Whether one of the steps, by their names, removes or replaces a directory above the name. */
export function isCovered(name: string, steps: ReadonlyMap<string, Step>): boolean {
  return selfAndParents(name)
    .drop(1)
    .map((parent) => steps.get(parent))
    .some((step) => step !== undefined && !isShallow(step));
}

/** Many programs take ownership of their files, so only what the user has changed is applied. */
function mergedAccess({ next, old, own }: Readonly<Record<"next" | "old" | "own", Access>>): Access {
  const changed = old.mode ^ next.mode;
  return {
    mode: (own.mode & 0o7777 & ~changed) | (next.mode & changed),
    uid: old.uid === next.uid ? own.uid : next.uid,
    gid: old.gid === next.gid ? own.gid : next.gid,
  };
}

interface Replacing {
  readonly own: string;
  readonly source: string;
  readonly zones: ReadonlyMap<string, boolean>;
  /** The directories that have a zone in them, and so cannot be replaced as a whole. */
  readonly opened: ReadonlySet<string>;
}

async function replacing(name: string, context: Replacing): Promise<readonly Step[]> {
  const { opened, own, source, zones } = context;
  const [current, next] = [await atName({ root: own, name }, statAt), await atName({ root: source, name }, statAt)];
  if (current === undefined && next === undefined) return [];
  const parent = posix.dirname(name);
  if (current === undefined && (await atName({ root: own, name: parent }, statAt))?.isDirectory() !== true)
    return replacing(parent, context);
  if (!opened.has(name) || current?.isDirectory() !== true)
    return [next === undefined ? { kind: "remove", name } : { kind: "replace", name, access: undefined }];
  const children = new Set<string>();
  const add = (_path: Buffer, child: string): Promise<void> =>
    Promise.resolve(void children.add(posix.join(name, child)));
  for (const root of [own, source]) await atName({ root, name }, (dir) => eachChild(dir, add));
  const steps: Step[] = [{ kind: "set access", name, access: accessOf(next?.isDirectory() === true ? next : current) }];
  for (const child of children)
    for (const step of zones.has(child) ? [] : await replacing(child, context)) steps.push(step);
  return steps;
}
