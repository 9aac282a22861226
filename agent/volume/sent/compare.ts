// Tells `up` and `rollback` what was last sent to a directory's volume, and which edits a service has changed too.

import { withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { isSwarmError, notFound } from "../../../proto/base/errors.ts";
import type { MountedImage } from "../../../proto/gen/specs.ts";
import type { StreamFrame } from "../../../proto/gen/streams.ts";
import type { DirectoryQuery } from "../../../proto/gen/volumes.ts";
import { DIRECTORY_LABEL, SEED_LABEL, changedAtOf } from "../../../proto/model/volume/directory.ts";
import { type FileList, isListName } from "../../../proto/model/volume/file-list.ts";
import {
  type Conflicts,
  type Edits,
  type LastSent,
  type Present,
  type Restoration,
  type Survey,
  areEdits,
  packJson,
  unpackJson,
  withEdits,
} from "../../../proto/rpc/sent-files.ts";
import type { LocalVolumes } from "../local.ts";
import type { FetchSeed } from "../seed.ts";
import { onlyRoot } from "./change.ts";
import { type Directory, recover } from "./journal.ts";
import { listOfSeed, sentFiles, storeList } from "./lists.ts";
import { planEdits } from "./plan.ts";
import { refusedAtOf } from "./refusal.ts";
import { restoredFiles } from "./restore.ts";
import { survey } from "./survey.ts";

interface CompareDeps {
  readonly volumes: LocalVolumes;
  readonly fetchSeed: FetchSeed;
  readonly clock: Clock;
}

const FRAME_BYTES = 256 * 1024;
const FETCH_MS_MAX = 20_000;

export async function* answerQuery(
  deps: CompareDeps,
  query: DirectoryQuery,
  signal: AbortSignal,
): AsyncGenerator<StreamFrame, void, undefined> {
  const { volumes } = deps;
  const { volume: name } = query;
  if (!(DIRECTORY_LABEL in volumes.get(name).labels)) throw notFound(`volume ${name} is not a project's directory`);
  await volumes.withDirectory(name, recover, signal);
  const answerTo = query.restoresExcept !== undefined ? restoration : query.edits.length > 0 ? compare : lastSent;
  const answer = await answerTo(deps, query, signal);
  const bytes = await packJson(answer);
  for (let at = 0; at < bytes.length; at += FRAME_BYTES)
    yield { frame: { $case: "stdout", value: bytes.subarray(at, at + FRAME_BYTES) } };
  yield { frame: { $case: "exit", value: { code: 0 } } };
}

async function lastSent(deps: CompareDeps, query: DirectoryQuery, signal: AbortSignal): Promise<LastSent> {
  const volume = deps.volumes.stored(deps.volumes.get(query.volume));
  const content = volume.record.labels[SEED_LABEL] ?? "";
  const files = (await sentFiles(volume)) ?? (await restoreList(deps, query, signal));
  return {
    content,
    changedAtMs: changedAtOf(volume.record),
    refusedAtMs: await refusedAtOf(volume),
    files: content === query.content ? undefined : files && [...files],
  };
}

async function compare(
  { volumes }: CompareDeps,
  query: DirectoryQuery,
  signal: AbortSignal,
): Promise<Conflicts | Present> {
  const question = await unpackJson<Edits | Survey>(query.edits, (value) =>
    "skipped" in value ? value.skipped.every(isListName) : areEdits(value),
  );
  if ("skipped" in question) return survey(volumes.dirOf(query.volume), question, signal);
  const sent = await sentFiles(volumes.stored(volumes.get(query.volume)));
  const after = withEdits(sent ?? new Map(), question);
  const change = { data: volumes.dirOf(query.volume), before: sent ?? onlyRoot(after), after };
  return (await planEdits(change, signal)).conflicts;
}

async function restoration(deps: CompareDeps, query: DirectoryQuery, signal: AbortSignal): Promise<Restoration> {
  const { volumes } = deps;
  const { restoresExcept: except = { subpaths: [] }, seed } = query;
  const volume = volumes.stored(volumes.get(query.volume));
  const changedAtMs = changedAtOf(volume.record);
  const before = await sentFiles(volume);
  const layer = seed && before && (await layerOf(deps, seed, signal));
  if (before === undefined || layer === undefined) return { changedAtMs, edited: [], conflicts: [], missing: ["/"] };
  const { after, edited, missing } = await restoredFiles({ before, except, layer }, signal);
  const { conflicts } = await planEdits({ data: volumes.dirOf(query.volume), before, after }, signal);
  return { changedAtMs, edited, conflicts, missing };
}

/** Returns undefined if no node has the seed any more. */
async function layerOf(
  { clock, fetchSeed }: CompareDeps,
  seed: MountedImage,
  parent: AbortSignal,
): Promise<string | undefined> {
  const deadline = { clock, parent, ms: FETCH_MS_MAX, what: "fetching the project files" };
  const [layer] = await withDeadline(deadline, (signal) => fetchSeed(seed, signal)).catch((error: unknown) => {
    if (parent.aborted || !isSwarmError(error)) throw error;
    return [];
  });
  return layer;
}

async function restoreList(
  deps: CompareDeps,
  { seed, volume }: DirectoryQuery,
  parent: AbortSignal,
): Promise<FileList | undefined> {
  const layer = seed && (await layerOf(deps, seed, parent));
  if (seed === undefined || layer === undefined) return undefined;
  const files = new Map((await listOfSeed(layer, parent)).files);
  const save = async ({ catalog }: Directory): Promise<FileList | undefined> => {
    const { path, record } = catalog.find(volume);
    if (record.labels[SEED_LABEL] !== seed.files?.content) return undefined;
    await catalog.save({ ...record, labels: { ...record.labels, ...(await storeList(path, files)) } });
    return files;
  };
  return deps.volumes.withDirectory(volume, save, parent);
}
